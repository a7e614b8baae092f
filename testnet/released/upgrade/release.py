"""Runs the commands of one release in a scenario's directory, and records them in commands.log."""

import os
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path

from checks import DEADLINE_SECONDS, Failure, require


@dataclass(frozen=True)
class Outcome:
    exit_code: int
    stdout: str
    stderr: str

    def text(self) -> str:
        return (self.stdout + self.stderr).strip()


@dataclass(frozen=True)
class Release:
    # "old" or "new"
    name: str
    binary: Path
    folder: Path
    environment: dict[str, str] = field(default_factory=dict, hash=False)

    def run(self, *words: str) -> Outcome:
        """Requires the command to succeed."""
        outcome = self.attempt(*words)
        require(outcome.exit_code == 0, f"{self._describe(words)} exited with {outcome.exit_code}: {outcome.text()}")
        return outcome

    def attempt(self, *words: str) -> Outcome:
        with self.spawn(*words) as process:
            try:
                stdout, stderr = process.communicate(timeout=DEADLINE_SECONDS)
            except subprocess.TimeoutExpired:
                raise Failure(f"{self._describe(words)} did not end within {DEADLINE_SECONDS} s") from None
            finally:
                process.kill()
        outcome = Outcome(process.returncode, stdout, stderr)
        with (self.folder / "commands.log").open("a") as log:
            now = time.strftime("%H:%M:%S", time.gmtime())
            log.write(f"{now} {self._describe(words)} exited with {outcome.exit_code}\n{outcome.text()}\n\n")
        return outcome

    def spawn(self, *words: str) -> subprocess.Popen[str]:
        # The caller's settings, such as SYNOD_RPC, could direct a payment to another network.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("SYNOD_")}
        environment["SYNOD_HOME"] = str(self.folder / "home")
        # At the default priority, a saturated machine mines no block.
        environment["SYNOD_MINE_PRIORITY"] = "normal"
        environment["NO_COLOR"] = "1"
        return subprocess.Popen(
            [self.binary, *words],
            cwd=self.folder,
            env=environment | self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def _describe(self, words: tuple[str, ...]) -> str:
        return f"the {self.name} `synod {' '.join(words)}`"
