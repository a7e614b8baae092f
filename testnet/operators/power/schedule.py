"""Chooses the moments of the cuts from the seed."""

from collections.abc import Callable
from itertools import product
from random import Random

from checks import require, until
from machine import Command, Machine
from network import Network


class Schedule:
    """The cuts of one machine during an operation that a scenario repeats.

    The first cut follows the operation's acknowledgement, and counts the operation's moments (see syncs.c). Later cuts visit
    these moments in a seeded order, each with and without a commit of the file system's metadata.
    """

    def __init__(self, network: Network, machine: Machine, pattern: str = "*") -> None:
        self.network = network
        self.machine = machine
        self.pattern = pattern
        self.random = Random(network.random.random())
        self.moment_count = 0
        self.remaining = [(0, False)]
        self.commit_metadata = False

    def interrupt(self, *words: object) -> Command:
        """Runs a command on the machine, and cuts the power at the next moment."""
        self.arm()
        command = self.machine.spawn(*words)
        self.cut(command.has_ended)
        # A negative code means that the cut has killed the command. Otherwise the command must have succeeded.
        if command.process.returncode >= 0:
            command.result()
        return command

    def arm(self) -> None:
        """Selects the next moment. Call this before the operation starts."""
        if not self.remaining:
            require(self.moment_count, f"{self.machine.name} never synced a path that matches {self.pattern}")
            self.remaining = list(product(range(1, self.moment_count + 1), (False, True)))
            self.random.shuffle(self.remaining)
        moment, self.commit_metadata = self.remaining.pop()
        self.machine.arm(self.pattern, moment)

    def cut(self, is_acknowledged: Callable[[], object]) -> None:
        """Cuts the power at the selected moment, or at the end of the operation if that comes first."""
        until("the operation reaches its cut", lambda: self.machine.is_stalled() or is_acknowledged())
        reached = self.machine.control.moment_count
        self.moment_count = max(self.moment_count, reached)
        if not self.machine.is_stalled():
            # The operation was shorter than the one that was counted. Its later moments would be missed again.
            self.remaining = [choice for choice in self.remaining if choice[0] <= reached]
        is_blackout = self.network.random.random() < 0.2
        self.network.cut(self.network.machines if is_blackout else [self.machine], self.commit_metadata)
