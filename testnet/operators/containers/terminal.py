"""The operator's terminal, which runs the manual's shell blocks in zsh."""

import os
import re
import subprocess
from pathlib import Path
from tempfile import TemporaryFile

from node import SYNOD

REPOSITORY = Path(__file__).resolve().parents[3]
HOME = Path("operator").absolute()
DEPLOYMENT = HOME / "synod-deploy"
PROGRAMS = HOME / "bin"
TIMEOUT_SECONDS = 900
ENVIRONMENT = {
    "HOME": str(HOME),
    "PATH": f"{PROGRAMS}:{os.environ['PATH']}",
    "KUBECONFIG": str(HOME / "kubeconfig"),
    "SYNOD_HOME": str(DEPLOYMENT / "home"),
    "SYNOD_PASSWORD_FILE": str(HOME / "password"),
}


def create_home() -> None:
    PROGRAMS.mkdir(parents=True)
    (PROGRAMS / "synod").symlink_to(SYNOD)
    (HOME / "password").write_text("the password of the operator's wallet\n")


def documented(page: str, heading: str, **placeholders: str) -> str:
    """Returns the shell blocks between a heading and the next one."""
    text = (REPOSITORY / "docs" / page).read_text()
    section = text.split(f"# {heading}\n")[1].split("\n##")[0]
    script = "".join(re.findall(r"```sh no-run\n(.*?)```", section, re.DOTALL))
    assert script, f"{page} has no commands under {heading}"
    assert "#" not in script, f"{page}: zsh does not accept comments at a prompt"
    for placeholder, value in placeholders.items():
        script = script.replace(placeholder, value)
    return script


def run(script: str, directory: Path = DEPLOYMENT, timeout_seconds: int = TIMEOUT_SECONDS) -> str:
    result = attempt(script, directory, timeout_seconds)
    assert result.returncode == 0, f"{script}\nfailed:\n{result.stdout}{result.stderr}"
    return result.stdout


def require_refusal(script: str, reason: str) -> None:
    result = attempt(script)
    assert result.returncode != 0, f"{script}\nwas not refused:\n{result.stdout}"
    assert reason in result.stderr, f"{script}\nfailed for another reason than {reason!r}:\n{result.stderr}"


def attempt(
    script: str, directory: Path = DEPLOYMENT, timeout_seconds: int = TIMEOUT_SECONDS
) -> subprocess.CompletedProcess[str]:
    keyboard, terminal = os.openpty()
    command = ["timeout", "--verbose", str(timeout_seconds), "zsh", "-fec", script]
    with TemporaryFile("w+") as output:
        shell = subprocess.Popen(command, cwd=directory, env=ENVIRONMENT, stdin=terminal, stdout=output, stderr=subprocess.PIPE)
        with shell:
            errors = confirm_requests(shell, keyboard)
        output.seek(0)
        result = subprocess.CompletedProcess(command, shell.returncode, output.read(), errors)
    os.close(keyboard)
    os.close(terminal)
    with open("terminal.log", "a") as log:
        log.write(f"$ {script.strip()}\n{result.stdout}{result.stderr}\n")
    return result


def confirm_requests(shell: subprocess.Popen[bytes], keyboard: int) -> str:
    """Returns a script's standard error, and answers yes at each prompt. Docker would swallow an earlier answer."""
    assert shell.stderr
    errors = b""
    while chunk := os.read(shell.stderr.fileno(), 65536):
        errors += chunk
        if errors.endswith(b"[y/N] "):
            os.write(keyboard, b"y\n")
    return errors.decode(errors="replace")
