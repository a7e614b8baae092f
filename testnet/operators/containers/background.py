"""Runs the test's background threads, and waits for their effects."""

import os
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from threading import Thread
from typing import NoReturn

from node import NoResult

DEADLINE_SECONDS = 300


def abort() -> NoReturn:
    """Reports the current exception. The test is process 1 of its namespace, so all its processes end with it."""
    traceback.print_exc()
    os._exit(1)


def spawn(action: Callable[..., object], *arguments: object) -> None:
    """Starts a thread whose failure ends the test."""

    def run() -> None:
        try:
            action(*arguments)
        except BaseException:  # noqa: BLE001
            abort()

    Thread(target=run, daemon=True).start()


def until(event: str, has_happened: Callable[[], object]) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while time.monotonic() < deadline:
        with suppress(NoResult):
            if has_happened():
                return
        time.sleep(0.5)
    raise AssertionError(f"waited {DEADLINE_SECONDS} s in vain until {event}")
