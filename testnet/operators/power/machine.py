"""A machine is one disk image and the `synod` processes that write to it."""

import ctypes
import json
import mmap
import os
import shlex
import signal
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from checks import DEADLINE_SECONDS, require
from disk import Disk

SYNOD = os.environ["SYNOD"]
SYNOD_0_4 = os.environ["SYNOD_0_4"]
PASSWORD_FILE = Path("password").absolute()


class Control(ctypes.Structure):
    """The memory that a machine's processes share with the test. See syncs.c."""

    _fields_ = (
        ("is_armed", ctypes.c_int),
        ("moment_count", ctypes.c_int),
        ("stall_at", ctypes.c_int),
        ("is_stalled", ctypes.c_int),
        ("pattern", ctypes.c_char * 256),
        ("place", ctypes.c_char * (4096 + 64)),
    )


class Command:
    """A process whose output is kept outside the images, as if a user had seen it."""

    def __init__(self, words: list[str], environment: dict[str, str]) -> None:
        self.line = shlex.join(words)
        folder = Path(tempfile.mkdtemp(dir="."))
        self.output = folder / "output"
        self.errors = folder / "errors"
        with self.output.open("wb") as output, self.errors.open("wb") as errors:
            self.process = subprocess.Popen(words, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=errors)

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def has_reported(self) -> bool:
        return self.output.stat().st_size > 0

    def result(self) -> Any:
        """Waits for the command to succeed, and returns its JSON output."""
        code = self.process.wait(DEADLINE_SECONDS)
        require(code == 0, f"`{self.line}` exited with {code}: {self.errors.read_text()}{self.output.read_text()[-2000:]}")
        return json.loads(self.output.read_text())


class Machine:
    """Runs commands with their home directory on the machine's image, and with syncs.c preloaded."""

    def __init__(self, name: str, rpc: str) -> None:
        self.name = name
        self.disk = Disk(name)
        self.home = self.disk.root / "home"
        self.commands: list[Command] = []
        control_file = Path(f"{name}.control").absolute()
        control_file.write_bytes(bytes(ctypes.sizeof(Control)))
        with control_file.open("r+b") as file:
            self.control = Control.from_buffer(mmap.mmap(file.fileno(), 0))
        self.environment = {
            "LD_PRELOAD": str(Path("syncs.so").absolute()),
            "POWER_CONTROL": str(control_file),
            "SYNOD_HOME": str(self.home),
            "SYNOD_RPC": rpc,
            "SYNOD_PASSWORD_FILE": str(PASSWORD_FILE),
            "SYNOD_MEMBER_PASSWORD_FILE": str(PASSWORD_FILE),
            "TMPDIR": str(Path.cwd()),
        }

    def spawn(self, *words: object, binary: str = SYNOD) -> Command:
        output_format = [] if words[0] == "node" else ["--json"]
        command = Command([binary, *map(str, words), *output_format], self.environment)
        self.commands.append(command)
        return command

    def run(self, *words: object, binary: str = SYNOD) -> Any:
        return self.spawn(*words, binary=binary).result()

    def drop_syncs(self, pattern: str) -> None:
        """Plants a fault in the processes that start from now on."""
        self.environment["POWER_DROP"] = pattern

    def arm(self, pattern: str, moment: int) -> None:
        """Stalls the thread that reaches this moment among the matching syncs. Moment 0 is never reached."""
        self.control.pattern = pattern.encode()
        self.control.moment_count = 0
        self.control.stall_at = moment
        self.control.is_armed = True

    def is_stalled(self) -> bool:
        return bool(self.control.is_stalled)

    def pause(self) -> None:
        """Stops all processes, and waits until their threads have left their system calls."""
        for command in self.commands:
            if not command.has_ended():
                os.kill(command.process.pid, signal.SIGSTOP)
                os.waitid(os.P_PID, command.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        for command in self.commands:
            command.process.send_signal(signal.SIGCONT)

    def kill(self) -> None:
        """Kills all processes. Their unsynced writes stay in the page cache."""
        for command in self.commands:
            command.process.kill()
            command.process.wait()
        self.commands.clear()
        self.control.is_armed = False
        self.control.is_stalled = False

    def cut_power(self, commit_metadata: bool) -> None:
        """Cuts the power of a paused machine, and mounts its disk again."""
        if commit_metadata:
            self.disk.commit_metadata()
        self.disk.cut_power()
        self.kill()
        self.disk.remount()

    def close(self) -> None:
        self.kill()
        self.disk.close()
