"""An ext4 image whose power can be cut."""

import fcntl
import os
import struct
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from guard import require_image

EXT4_IOC_SHUTDOWN = 0x8004587D
NOLOGFLUSH = 2
IMAGE_BYTES = 1 << 30
# These options keep ext4 from writing early, which would hide a missing sync.
MOUNT_OPTIONS = "loop,noauto_da_alloc,commit=600"
# main.py mounts a tmpfs here, so that not even a bare mount point is on the host's disk.
MOUNTS = Path("mounts").absolute()


class Disk:
    """A new, mounted image. Each machine needs its own, because any sync commits the whole ext4 journal."""

    def __init__(self, name: str) -> None:
        self.image = Path(f"{name}.img").absolute()
        self.root = MOUNTS / name
        with self.image.open("xb") as image:
            image.truncate(IMAGE_BYTES)
        subprocess.check_call(["mkfs.ext4", "-q", "-b", "4096", "-N", "8192", "-E", "lazy_journal_init=1", self.image])
        self.root.mkdir()
        self._mount()

    def cut_power(self) -> None:
        """Stops the file system, and discards all that it has not written yet."""
        with open_directory(self.root) as descriptor:
            # The ioctl stops whichever file system the descriptor is on, including the host's.
            require_image(descriptor, self.image)
            fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))

    def commit_metadata(self) -> None:
        """Commits the ext4 journal, as another program's sync would. New names then survive, but not unsynced contents."""
        unrelated = self.root / "unrelated"
        unrelated.unlink(missing_ok=True)
        with unrelated.open("xb") as file:
            os.fsync(file.fileno())

    def flush(self) -> None:
        """Makes everything on the image durable. Only the preparation of a scenario may call this."""
        subprocess.check_call(["sync", "--file-system", self.root])

    def remount(self) -> None:
        subprocess.check_call(["umount", self.root])
        self._mount()

    def close(self) -> None:
        subprocess.check_call(["umount", self.root])
        self.root.rmdir()
        self.image.unlink()

    def _mount(self) -> None:
        subprocess.check_call(["mount", "-t", "ext4", "-o", MOUNT_OPTIONS, self.image, self.root])


@contextmanager
def open_directory(path: Path) -> Iterator[int]:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
