"""Checks the guard and the power cut themselves, before any scenario relies on them."""

import os
from contextlib import closing
from pathlib import Path

from checks import require
from disk import Disk, open_directory
from guard import BLOCK_DEVICES, WrongDisk, require_image


def check_guard() -> None:
    """Calls the guard alone, on the test's images. Never test the guard through `cut_power`."""
    with closing(Disk("own")) as own, closing(Disk("other")) as other:
        empty = other.root / "empty"
        empty.mkdir()
        link = own.root / "link"
        link.symlink_to(other.root)
        require(is_accepted(own.root, own.image), "the guard rejects the right image")
        require(not is_accepted(other.root, own.image), "the guard accepts another image")
        require(not is_accepted(empty, own.image), "the guard accepts a mount point whose mount failed")
        require(not is_accepted(link, own.image), "the guard accepts a link to another image")
        require(not is_accepted(own.root, own.image, devices=empty), "the guard accepts a device without a backing file")


def check_cut() -> None:
    """Checks that a cut keeps synced contents and loses unsynced contents on this kernel."""
    with closing(Disk("probe")) as disk:
        with (disk.root / "synced").open("wb", buffering=0) as file:
            file.write(b"contents")
            os.fsync(file.fileno())
        (disk.root / "unsynced").write_bytes(b"contents")
        disk.commit_metadata()
        disk.cut_power()
        disk.remount()
        require((disk.root / "synced").read_bytes() == b"contents", "a cut loses synced contents")
        require((disk.root / "unsynced").read_bytes() != b"contents", "a cut keeps unsynced contents")


def is_accepted(directory: Path, image: Path, devices: Path = BLOCK_DEVICES) -> bool:
    with open_directory(directory) as descriptor:
        try:
            require_image(descriptor, image, devices)
        except WrongDisk:
            return False
    return True
