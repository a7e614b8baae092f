"""Reports violations, and waits for events."""

import time
from collections.abc import Callable

DEADLINE_SECONDS = 60


class Violation(Exception):
    """Synod broke a guarantee, or a scenario did not reach the situation that it tests."""


def require(holds: object, problem: str) -> None:
    if not holds:
        raise Violation(problem)


def until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not holds():
        require(time.monotonic() < deadline, f"not within {DEADLINE_SECONDS} s: {what}")
        time.sleep(0.03)
