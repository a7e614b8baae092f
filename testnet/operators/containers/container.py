"""Stands in for a cluster's container runtime. An image consists of this machine's /usr and a copy of the tested binary."""

import os
import shutil
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path
from tempfile import mkdtemp
from threading import Lock

from host import Host
from node import SYNOD

from routing import HOSTS_FILE

IMAGES_LOCK = Lock()


@dataclass
class Mount:
    source: Path
    target: str
    is_read_only: bool = False


@dataclass
class Container:
    name: str
    image: str
    host: Host
    command: list[str]
    environment: dict[str, str]
    mounts: list[Mount]
    user: int
    group: int
    is_read_only: bool

    def command_line(self, command: list[str]) -> list[str]:
        """Returns a command line that runs `command` as process 1, with the container's network, files and user."""
        words = [*self.host.prefix, "bwrap", "--unshare-pid", "--as-pid-1", "--proc", "/proc", "--dev", "/dev"]
        mounts = [Mount(Path(path), path, True) for path in ("/usr", "/bin", "/lib", "/lib64") if Path(path).exists()]
        mounts += [Mount(image_directory(self.image), "/usr/local/bin", True), Mount(HOSTS_FILE, "/etc/hosts", True)]
        for mount in mounts + self.mounts:
            words += ["--dir", str(Path(mount.target).parent)]
            words += ["--ro-bind" if mount.is_read_only else "--bind", str(mount.source), mount.target]
        if self.is_read_only:
            words += ["--remount-ro", "/"]
        words += ["--chdir", "/data", "--clearenv", "--setenv", "PATH", "/usr/local/bin:/usr/bin:/bin"]
        for name, value in self.environment.items():
            words += ["--setenv", name, value]
        words += ["setpriv", f"--reuid={self.user}", f"--regid={self.group}", "--clear-groups"]
        return [*words, "--bounding-set=-all", "--inh-caps=-all", "--no-new-privs", *command]

    def start(self) -> None:
        with open(f"{self.name}.log", "a") as log:
            self.process = subprocess.Popen(self.command_line(self.command), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def require_running(self) -> None:
        assert self.process.poll() is None, f"{self.name} exited with code {self.process.returncode}"

    def stop(self, grace_seconds: int) -> None:
        self._signal(signal.SIGTERM)
        assert self.process.wait(grace_seconds) == 0, f"{self.name} did not stop cleanly"

    def kill(self) -> None:
        self._signal(signal.SIGKILL)
        self.process.wait()

    def data_volume(self) -> Path:
        return next(mount.source for mount in self.mounts if mount.target == "/data")

    def _signal(self, number: signal.Signals) -> None:
        self.require_running()
        first_process = int(Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())
        os.kill(first_process, number)


def image_directory(image: str) -> Path:
    directory = Path("images", image).absolute()
    with IMAGES_LOCK:
        if not directory.exists():
            directory.mkdir(parents=True)
            shutil.copy(SYNOD, directory / "synod")
    return directory


def volume(name: str, user: int, group: int, mode: int) -> Path:
    """Returns a persistent volume. A new volume looks like a new ext4 file system."""
    directory = Path("volumes", name).absolute()
    if not directory.exists():
        (directory / "lost+found").mkdir(mode=0o700, parents=True)
        os.chown(directory, user, group)
        directory.chmod(mode)
    return directory


def temporary_volume() -> Path:
    Path("temporary").mkdir(exist_ok=True)
    directory = Path(mkdtemp(dir="temporary")).absolute()
    directory.chmod(0o1777)
    return directory
