"""A week of friends who mine on their laptops. week.sh runs this in an empty network namespace.

Ann founds the network and runs `synod node`, and the others run `synod join`. Every rule and timeout has its default. Only the
initial difficulty is given, because it describes the machines: these laptops compute ten hashes a second.

The friends read their terminals and follow the hints. The test collects what goes wrong for them, and fails at the end.
"""

import argparse
import json
import re
import subprocess
import sys
import time

from group import Group
from machine import Machine, Terminal

SHOP = "0x305498f8e08BC65DBacb4514475E01AFbE03f575"
LAPTOP_HASH_RATE = 10
DIFFICULTY = 2 * LAPTOP_HASH_RATE * 30
SETTLED_DEPTH = 100
WATCHED_SECONDS = SETTLED_DEPTH * 30
# The nodes measure the watched time in steps, and see each block a little later than the test.
WATCH_TOLERANCE_SECONDS = 150
# The real time that a running command gets to print a warning. Its timers do not skip with the clocks.
READING_SECONDS = 20


def without_digits(text: str) -> str:
    return re.sub(r"\d+", "", text)


class Week:
    def __init__(self, seed: int) -> None:
        self.ann = Machine("ann", LAPTOP_HASH_RATE)
        self.ben = Machine("ben", LAPTOP_HASH_RATE)
        self.cat = Machine("cat", LAPTOP_HASH_RATE / 10)
        self.desktop = Machine("dan", 2 * LAPTOP_HASH_RATE * 30)
        self.group = Group([self.ann, self.ben, self.cat, self.desktop], DIFFICULTY, seed)
        self.faults: dict[str, str] = {}
        self.payments = 0

    def fault(self, kind: str, evidence: str) -> None:
        """Records the first fault of each kind."""
        if kind not in self.faults:
            self.faults[kind] = evidence
            print(f"✗ {kind}: {evidence}", flush=True)

    def monday(self) -> None:
        """Ann founds the network, pays five times, and waits until the last payment is settled."""
        ann = self.ann
        ann.must(f"init ours --difficulty {DIFFICULTY} --alloc {ann.address}=100")
        ann.node_command = "node --config ours/node.toml"
        ann.start()
        assert ann.node
        first_lines = ann.node.read().partition("the node is up")[0]
        if technical := re.search(r".*\w=.*", first_lines):
            self.fault("the node's first lines are not for a person", technical[0])
        invitation = json.loads(ann.must("invite --config ours/node.toml --address 127.0.0.1:30300 --json"))
        for friend in (self.ben, self.cat, self.desktop):
            friend.node_command = f"join {invitation['invitation']}"
        self.group.start(self.ben, self.cat)
        self.group.mine_for(5)
        for _ in range(4):
            self.pay("")
        self.pay("--wait final")
        self.night()

    def tuesday(self) -> None:
        """Ann's clock is a day fast. She mines three blocks before she looks at her terminal."""
        ann = self.ann
        self.group.start(ann, self.ben, self.cat)
        self.group.mine_for(5)
        ann.set_clock_error(86_400)
        self.group.idle_until("the node knows about the clock", lambda: "clock" in ann.warnings())
        self.group.skip(5)
        difficulty = self.group.difficulty
        self.group.find_block(ann)
        self.group.find_block(ann)
        miner_output = ann.must("mine --to me --blocks 1 --priority normal")
        if "clock" not in miner_output:
            self.fault("`synod mine` omits a warning", miner_output)
        self.group.difficulty = difficulty
        self.read_terminals()

        self.group.idle_until("the clock is right", lambda: "clock" not in ann.warnings())
        if not self.appears(ann, "(`clock`) has ended"):
            self.fault("a terminal does not say that a warning has ended", "ann has corrected her clock")
        self.read_terminals()
        if "chain_time" in ann.warnings():
            self.fault("a corrected clock has no way out", ann.run("doctor")[1].strip().splitlines()[-1])
            while not self.group.have_one_tip():
                self.group.skip(5)
                self.group.find_block(self.ben)
                time.sleep(0.5)
        self.group.idle_until("the nodes have one tip", self.group.have_met)
        self.group.find_block(ann)
        self.group.mine_for(15)
        self.night()

    def wednesday(self) -> None:
        """Dan's desktop is thirty times faster than the laptops together, and stays until the difficulty is ten times higher."""
        self.group.start(self.ann, self.ben, self.desktop)
        while self.group.difficulty < 10 * DIFFICULTY:
            self.group.mine_block()
        self.desktop.stop()
        self.pay("")
        self.night()

    def rest_of_the_week(self) -> None:
        """Two laptops run for half an hour at a time, twice on Saturday."""
        has_had_low_work = False
        for pause_hours in (23, 15, 8, 15, 12):
            self.group.start(self.ann, self.ben)
            began = self.group.now()
            self.pay("")
            self.group.mine_for(30 - (self.group.now() - began) / 60)
            self.read_terminals()
            self.check_settled_height()
            if low_work := self.ben.warnings().get("low_work"):
                has_had_low_work = True
                if not re.search(r"\d+ (minutes|hours)", low_work["sentence"]):
                    self.fault("`low_work` does not say how long it will last", low_work["sentence"])
            self.night(pause_hours)
        assert has_had_low_work, "the desktop has not raised the difficulty enough for this test"

    def night(self, hours: float = 22) -> None:
        """Ann exports the chain, and everybody switches off."""
        # The node may settle another block during the export.
        settled_before = self.ann.status()["settled_height"]
        exported = json.loads(self.ann.must("chain export ours chain.synod --json"))
        status = self.ann.status_once_settled(exported["last"])
        if not settled_before <= exported["last"] <= status["settled_height"]:
            evidence = f"it ends at block {exported['last']}, and block {status['settled_height']} is the last settled one"
            self.fault("the export does not end at the settled block", evidence)
        print(f"  block {status['head']['height']}, settled up to {status['settled_height']}", flush=True)
        self.group.switch_off(hours)

    def pay(self, flags: str) -> None:
        """Ann pays the shop while the group mines. After a timeout she repeats the command, as its hint says."""
        self.payments += 1
        line = f"wallet send --from me --to {SHOP} {self.payments} --yes {flags}"
        while (wallet := self.wait_for_wallet(line)).wait() != 0:
            error = wallet.read()[wallet.read().find("error:") :]
            assert wallet.wait() == 5 and "run the same command again" in error, wallet.read()
            self.fault("a wait ends in an ordinary gap between blocks", error.splitlines()[0])
        if flags and not re.search(r"about \d+ minutes", wallet.read()):
            self.fault("a long wait does not show its expected time", wallet.read().strip().splitlines()[-1])
        paid = int(self.ann.call("eth_getBalance", SHOP, "latest"), 16)
        assert paid == sum(range(self.payments + 1)) * 10**18, f"the shop has {paid} wei after {self.payments} payments"

    def wait_for_wallet(self, line: str) -> Terminal:
        wallet = self.ann.open(line, is_stepping=True)
        self.group.payer = (self.ann, wallet)
        self.group.skip(1)
        while not wallet.has_ended():
            self.group.mine_block()
            self.group.skip(0.2)
            self.group.skip(0.2)
        self.group.payer = None
        return wallet

    def read_terminals(self) -> None:
        """Compares each status with its terminal and with `synod doctor`, and follows the hints."""
        for machine in self.group.running():
            hints = ""
            for code, warning in machine.warnings().items():
                beginning = warning["sentence"][:45]
                if not self.appears(machine, beginning, while_warning=code):
                    command = machine.node_command.split()[0]
                    self.fault(f"the terminal of `synod {command}` omits a warning", warning["sentence"])
                hints = machine.run("doctor")[1]
                if code in machine.warnings() and without_digits(beginning) not in without_digits(hints):
                    self.fault("`synod doctor` omits a warning", warning["sentence"])
            self.follow(machine, hints)

    def appears(self, machine: Machine, text: str, while_warning: str = "") -> bool:
        """Returns true if the node's terminal shows `text` soon, or if the warning ends first."""
        began = time.monotonic()
        patience = 3 if any("terminal" in kind for kind in self.faults) else READING_SECONDS

        def is_shown() -> bool:
            assert machine.node
            has_ended = bool(while_warning) and while_warning not in machine.warnings()
            return has_ended or without_digits(text) in without_digits(machine.node.read())

        self.group.idle_until("the terminal is read", lambda: is_shown() or time.monotonic() - began > patience)
        return is_shown()

    def follow(self, machine: Machine, hints: str) -> None:
        for command in dict.fromkeys(re.findall(r"`((?:synod|timedatectl) [^`]*)`", hints)):
            line = command.removeprefix("synod ")
            if command == "timedatectl set-ntp true":
                machine.set_clock_error(0)
            elif f"stop the node, run `{command}`" in hints:
                machine.stop()
                machine.must(line)
                self.group.start(machine)
            elif not line.startswith("testnet ") and not re.search(r"\b[A-Z]{4,}\b", line):
                machine.must(line)

    def check_settled_height(self) -> None:
        """Ben has seen every block of the common chain, so the test's account of the watched time is his."""
        tip = self.ben.status()["head"]["height"]
        deep = [height for height in self.group.arrivals if height <= tip + 1 - SETTLED_DEPTH]
        due = max(height for height in deep if self.group.watched_for(height) > WATCHED_SECONDS + WATCH_TOLERANCE_SECONDS)
        status = self.ben.status_once_settled(due)
        settled = status["settled_height"]
        if settled < due:
            minutes = self.group.watched_for(due) / 60
            evidence = f"block {due} is deep and was watched for {minutes:.0f} minutes, but only block {settled} is settled"
            self.fault("a restart forgets the watched time", evidence)
        is_by_time = settled > int(status["facts"]["settled_by_work_height"])
        if is_by_time and self.group.watched_for(settled) < WATCHED_SECONDS - WATCH_TOLERANCE_SECONDS:
            self.fault("a block is settled early", f"block {settled}, after {self.group.watched_for(settled):.0f} s")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    seed = parser.parse_args().seed
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    week = Week(seed)
    try:
        for day in (week.monday, week.tuesday, week.wednesday, week.rest_of_the_week):
            print(day.__doc__, flush=True)
            day()
    except AssertionError:
        for machine in week.group.running():
            assert machine.node
            print(f"\nThe terminal of {machine.name} ends with:\n{machine.node.read()[-2000:]}")
        raise
    print(f"{len(week.faults)} kinds of faults in the week of seed {seed}")
    return 1 if week.faults else 0


if __name__ == "__main__":
    sys.exit(main())
