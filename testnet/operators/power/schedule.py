"""Visits every moment of an operation, in an order that the seed chooses."""

from collections import Counter
from collections.abc import Callable, Iterator
from itertools import count, islice, product
from random import Random

from checks import require, until
from machine import Command, Machine
from network import Network

# The number of syncs varies between repetitions, so a moment that was not reached is tried again.
ATTEMPTS = 2
ACKNOWLEDGEMENT = 0


class Schedule:
    """The cuts of one machine during an operation that a scenario repeats.

    The first cut follows the operation's acknowledgement, and counts the operation's moments (see syncs.c). Later cuts visit
    all these moments in a seeded order, each with and without a commit of the file system's metadata.
    """

    def __init__(self, network: Network, machine: Machine, pattern: str = "*", is_optional: bool = False) -> None:
        self.network = network
        self.machine = machine
        self.pattern = pattern
        self.is_optional = is_optional
        self.random = Random(network.random.random())
        self.moment_count = 0
        self.remaining = [(ACKNOWLEDGEMENT, False)]
        self.selected = (ACKNOWLEDGEMENT, False)
        self.misses: Counter[tuple[int, bool]] = Counter()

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
        self.selected = self.remaining.pop() if self.remaining else (ACKNOWLEDGEMENT, True)
        self.machine.arm(self.pattern, self.selected[0])

    def cut(self, is_acknowledged: Callable[[], object], while_stalled: Callable[[], None] | None = None) -> None:
        """Cuts the power at the selected moment, or at the end of the operation if that comes first."""
        until("the operation reaches its cut", lambda: self.machine.is_stalled() or is_acknowledged())
        moment, commit_metadata = self.selected
        if moment == ACKNOWLEDGEMENT:
            self._add_moments(self.machine.control.moment_count)
        elif not self.machine.is_stalled():
            self._record_miss()
        elif while_stalled:
            while_stalled()
        is_blackout = self.network.random.random() < 0.2
        self.network.cut(self.network.machines if is_blackout else [self.machine], commit_metadata)

    def _add_moments(self, reached: int) -> None:
        require(reached or self.is_optional, f"{self.machine.name} never synced a path that matches {self.pattern}")
        # A sync that is still running has counted only the first of its two moments.
        reached += reached % 2
        self.remaining += product(range(self.moment_count + 1, reached + 1), (False, True))
        self.random.shuffle(self.remaining)
        self.moment_count = max(self.moment_count, reached)

    def _record_miss(self) -> None:
        self.misses[self.selected] += 1
        if self.misses[self.selected] < ATTEMPTS:
            self.remaining.insert(0, self.selected)
        else:
            self.network.missed_cuts += 1


def repetitions(limit: int | None, *schedules: Schedule) -> Iterator[int]:
    """Counts the repetitions of an operation until the schedules have visited all their moments, or up to `limit`."""
    for number in islice(count(), limit):
        if not any(schedule.remaining for schedule in schedules):
            return
        yield number
