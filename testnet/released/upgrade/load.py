"""Pays one list after another in the background, each through the next node."""

import threading

from checks import Failure, eventually, require
from network import Network
from payees import check_paid_once, new_payees, write_list
from release import Release

PAYER = "dev1"
LIST_ROWS = 20
PAUSE_SECONDS = 0.2


class Load:
    def __init__(self, network: Network, wallet: Release) -> None:
        self._network = network
        self._wallet = wallet
        self._payees: list[str] = []
        self._paid_lists = 0
        self._problem: str | None = None
        self._is_finishing = threading.Event()
        self._is_aborted = threading.Event()
        self._thread = threading.Thread(target=self._pay_lists)

    def __enter__(self) -> "Load":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_aborted.set()
        self._thread.join()

    def await_progress(self, situation: str) -> None:
        """Waits for two lists that begin after this call."""
        target = self._paid_lists + 3

        def check() -> None:
            require(self._paid_lists >= target, self._describe_delay())

        eventually(f"payments go on {situation}", check)
        print(f"  payments go on {situation}")

    def finish(self) -> None:
        """Completes the current list, and checks all payments."""
        self._is_finishing.set()
        eventually("the last list is paid", lambda: require(not self._thread.is_alive(), self._describe_delay()))
        check_paid_once(self._network, PAYER, self._payees)
        print(f"  {len(self._payees)} payments arrived exactly once")

    def _describe_delay(self) -> str:
        return self._problem or f"list {self._paid_lists} is still being paid"

    def _pay_lists(self) -> None:
        while not self._is_finishing.is_set() and not self._is_aborted.wait(PAUSE_SECONDS):
            payees = new_payees(LIST_ROWS)
            self._payees.extend(payees)
            self._pay_list(payees)

    def _pay_list(self, payees: list[str]) -> None:
        write_list(self._wallet.folder / "load.csv", payees)
        urls = [node.rpc for node in self._network.nodes]
        first = self._paid_lists % len(urls)
        rpc = ",".join(urls[first:] + urls[:first])
        run = f"load-{self._paid_lists}"
        # A node that stops can interrupt the command. The manual's advice for every error is to repeat the command.
        while not self._is_aborted.is_set():
            try:
                self._wallet.run("wallet", "pay", "load.csv", "--from", PAYER, "--run", run, "--timeout", "20", "--rpc", rpc)
            except Failure as failure:
                self._problem = str(failure)
                self._is_aborted.wait(PAUSE_SECONDS)
            else:
                self._problem = None
                self._paid_lists += 1
                return
