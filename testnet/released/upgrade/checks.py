"""Fails a scenario, at once or after a deadline."""

import time
from collections.abc import Callable
from typing import TypeVar

# Only a failing run waits this long, so the deadline can suit a saturated machine.
DEADLINE_SECONDS = 180
POLL_SECONDS = 0.2

Result = TypeVar("Result")


class Failure(Exception):
    """A check did not hold."""


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def eventually(expectation: str, check: Callable[[], Result]) -> Result:
    """Repeats `check` until it no longer raises `Failure`, and returns its result."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while True:
        try:
            return check()
        except Failure as failure:
            if time.monotonic() > deadline:
                raise Failure(f"expected within {DEADLINE_SECONDS} s that {expectation}, but {failure}") from None
        time.sleep(POLL_SECONDS)
