"""The group's common time, and its mining.

Time passes in skips of a few seconds. After each skip, every node must respond and a waiting wallet must have polled, so a
busy test machine slows the week down without changing it. The test finds the blocks for the machines, after exponentially
distributed gaps that follow from their hash rates and the chain's difficulty.
"""

import random
import time

from machine import Machine, Terminal, until

STEP_SECONDS = 5.0
# A node counts at most this much of one gap as watched.
WATCHED_GAP_SECONDS = 90


class Group:
    def __init__(self, machines: list[Machine], difficulty: float, seed: int) -> None:
        self.machines = machines
        self.difficulty = difficulty
        self.random = random.Random(seed)
        self.skipped_ms = 0
        self.payer: tuple[Machine, Terminal] | None = None
        # The test's own account of the watched time: the total, and the total at the arrival of each block.
        self.watched_seconds = 0.0
        self.arrivals: dict[int, float] = {}
        self.last_block_at: float | None = None

    def now(self) -> float:
        return time.monotonic() + self.skipped_ms / 1000

    def running(self) -> list[Machine]:
        return [machine for machine in self.machines if machine.node]

    def start(self, *machines: Machine) -> None:
        """Starts nodes, and waits until all running nodes are connected and have one tip."""
        for machine in machines:
            machine.start()
        self.idle_until("the nodes have met", self.have_met)

    def have_met(self) -> bool:
        return all(machine.status()["peers"] > 0 for machine in self.running()) and self.have_one_tip()

    def have_one_tip(self) -> bool:
        return len({machine.status()["head"]["hash"] for machine in self.running()}) == 1

    def switch_off(self, hours: float) -> None:
        for machine in self.running():
            machine.stop()
        self.last_block_at = None
        self.skip(hours * 3600)

    def skip(self, seconds: float) -> None:
        self.skipped_ms += round(seconds * 1000)
        for machine in self.machines:
            machine.set_skipped(self.skipped_ms)
        for machine in self.running():
            assert machine.node
            machine.status()
            machine.node.drain()
        if self.payer:
            machine, wallet = self.payer
            until("the wallet has polled", lambda: machine.has_stepped() or wallet.has_ended())

    def idle_until(self, what: str, holds) -> None:
        """Lets time pass slowly and without blocks, so that the commands' own timers keep up."""

        def step() -> bool:
            if holds():
                return True
            time.sleep(0.05)
            self.skip(0.5)
            return False

        until(what, step)

    def mine_for(self, minutes: float) -> None:
        end = self.now() + minutes * 60
        while self.now() < end:
            self.mine_block()

    def mine_block(self) -> None:
        """Waits for the next block of the running machines, and until all of them have it."""
        miners = self.running()
        rates = [miner.hash_rate for miner in miners]
        # A block's timestamp has whole seconds.
        gap = max(1.0, self.random.expovariate(sum(rates) / self.difficulty))
        while gap > 0:
            if self.payer:
                # A real miner keeps fetching work, which only a waiting wallet cares about.
                self.payer[0].call("synod_template", self.payer[0].address)
            self.skip(min(gap, STEP_SECONDS))
            gap -= STEP_SECONDS
        height = self.find_block(self.random.choices(miners, rates)[0])
        until("all nodes have the new block", self.have_one_tip)
        if self.last_block_at is not None:
            self.watched_seconds += min(self.now() - self.last_block_at, WATCHED_GAP_SECONDS)
        self.last_block_at = self.now()
        self.arrivals[height] = self.watched_seconds

    def find_block(self, miner: Machine) -> int:
        """Returns the new block's height."""
        templates = []

        def is_found() -> bool:
            templates.append(miner.find_block())
            return bool(templates[-1])

        self.idle_until(f"{miner.name} has found a block", is_found)
        self.difficulty = 2**256 / int(templates[-1]["target"], 16)
        return int(templates[-1]["height"])

    def watched_for(self, height: int) -> float:
        return self.watched_seconds - self.arrivals[height]
