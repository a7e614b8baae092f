"""Proves that a descriptor is on the test's own image. This module only reads, so it can be tested without any risk."""

import os
from pathlib import Path

BLOCK_DEVICES = Path("/sys/dev/block")


class WrongDisk(Exception):
    """A descriptor is not on the expected image."""


def require_image(descriptor: int, image: Path, devices: Path = BLOCK_DEVICES) -> None:
    """Raises `WrongDisk` unless the descriptor's device is a loop device that is backed by `image`.

    The checks are not `assert` statements, which Python's -O flag would remove.
    """
    device = os.fstat(descriptor).st_dev
    number = f"{os.major(device)}:{os.minor(device)}"
    try:
        backing_file = (devices / number / "loop/backing_file").read_text().removesuffix("\n")
    except OSError as error:
        raise WrongDisk(f"device {number} is not a loop device") from error
    if backing_file != str(image.resolve()):
        raise WrongDisk(f"device {number} is backed by {backing_file}, not by {image}")
