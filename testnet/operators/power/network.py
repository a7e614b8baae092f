"""Four committee members and a wallet, each on its own machine."""

import shutil
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random

from checks import require, until
from disk import MOUNTS
from machine import Machine
from node import Node

MEMBER_COUNT = 4
FIRST_PEER_PORT = 18700


class Network:
    """Cuts the power of machines, restarts them, and checks what must hold after every cut."""

    def __init__(self, cleanup: ExitStack, seed: str) -> None:
        self.random = Random(seed)
        self.nodes = [cleanup.enter_context(closing(Node(index))) for index in range(MEMBER_COUNT)]
        self.wallet = cleanup.enter_context(closing(Machine("wallet", ",".join(node.url for node in self.nodes))))
        self.machines = [self.wallet, *self.nodes]
        self.payer = "dev0"
        self.payee_count = 0
        self.cuts: list[str] = []
        self.cuts_at_syncs = 0
        self.missed_cuts = 0

    def create_test_network(self, ordering: str) -> None:
        """Creates a network whose keys have no password, so that nodes and commands start quickly."""
        ports = ["--rpc-port", 18800, "--web-port", 18900, "--p2p-port", FIRST_PEER_PORT]
        self.wallet.run("testnet", "up", "--ordering", ordering, "--nodes", MEMBER_COUNT, *ports)
        self.wallet.run("testnet", "down")
        self._distribute(self.wallet.home / "testnet")

    def create_production_network(self, ordering: str) -> None:
        """Creates a network with encrypted keys. The output of each command must survive a cut."""
        self.payer = "alice"
        self.wallet.run("wallet", "new", self.payer)
        self.wallet.cut_power(commit_metadata=False)
        folder = self.wallet.disk.root / "network"
        members = [f"--node={node.name}=127.0.0.1:{FIRST_PEER_PORT + index}" for index, node in enumerate(self.nodes)]
        self.wallet.run("init", folder, "--ordering", ordering, "--alloc", f"{self.payer}=1000", *members)
        self.wallet.cut_power(commit_metadata=False)
        self._distribute(folder)

    def start(self) -> None:
        for node in self.nodes:
            node.start()

        def is_voting(node: Node) -> bool:
            status = node.poll("synod_status")
            return bool(status and status["facts"].get("votes") == "true")

        # A member whose journal was copied to its image restarts once, when the other members have confirmed it.
        until("all members vote", lambda: all(map(is_voting, self.nodes)))
        self.await_agreement()

    def cut(self, victims: Sequence[Machine], commit_metadata: bool, step: str = "the operation") -> None:
        """Cuts the power of all victims at once, and restarts their nodes."""
        self._record_cut(victims, commit_metadata, step)
        for node in self.nodes:
            node.record_final_block()
        for machine in self.machines:
            machine.pause()
        for machine in victims:
            machine.cut_power(commit_metadata)
        for node in self.nodes:
            if node in victims:
                node.start()
                node.check_recovery()
                node.pause()
        for machine in self.machines:
            machine.resume()
        self.await_agreement()

    def await_agreement(self) -> None:
        """Waits until all nodes are ready, and every block that any of them has is final at all of them."""
        head = max((node.status()["head"] for node in self.nodes), key=lambda block: block["height"])
        height = head["height"]

        def has_caught_up(node: Node) -> bool:
            status = node.status()
            return bool(status["ready"] and status["settled_height"] >= height)

        until(f"block {height} is final at all nodes", lambda: all(map(has_caught_up, self.nodes)))
        for node in self.nodes:
            require(node.call("synod_block", height)["hash"] == head["hash"], f"fork: {node.name} differs at block {height}")
            evidence = node.call("synod_evidence")
            require(not evidence, f"contradicted vote: {node.name} has the evidence {evidence}")

    def await_idle(self) -> None:
        """Waits until every pending transaction is final at all nodes."""
        until("the mempools are empty", lambda: not any(node.status()["mempool"]["transactions"] for node in self.nodes))
        self.await_agreement()

    def new_payee(self) -> str:
        """Returns an unused address. Every payment sends 1 wei to its own payee, whose balance counts the executions."""
        self.payee_count += 1
        return f"0x10{self.payee_count:038x}"

    def payment_to(self, payee: str) -> list[str]:
        return ["wallet", "send", "--from", self.payer, "--to", payee, "1wei"]

    def check_paid_once(self, payees: Sequence[str]) -> None:
        self.await_idle()
        for payee in payees:
            count = int(self.nodes[0].call("synod_account", payee)["balance"])
            require(count > 0, f"lost payment: {payee} was not paid")
            require(count == 1, f"repeated payment: {payee} was paid {count} times")

    def check_health(self) -> None:
        """Checks that all members vote, that a payment succeeds, and that no file is damaged."""
        until("all members vote", lambda: all(node.votes() for node in self.nodes))
        payee = self.new_payee()
        self.wallet.run(*self.payment_to(payee))
        self.check_paid_once([payee])
        for node in self.nodes:
            node.run("chain", "check", node.folder)

    def _distribute(self, source: Path) -> None:
        for node in self.nodes:
            shutil.copytree(source / node.name, node.folder)
        shutil.rmtree(source)
        for machine in self.machines:
            machine.disk.flush()

    def _record_cut(self, victims: Sequence[Machine], commit_metadata: bool, step: str) -> None:
        names = ", ".join(machine.name for machine in victims)
        places = [machine.control.place.decode() for machine in victims if machine.is_stalled()]
        if places:
            self.cuts_at_syncs += 1
        place = places[0].replace(f"{MOUNTS}/", "") if places else f"at the end of {step}"
        self.cuts.append(f"cut {names} {place}{', with metadata committed' if commit_metadata else ''}")
