"""The operator's terminal, which runs the manual's shell blocks in zsh."""

import json
import os
import re
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from node import SYNOD

from background import spawn

REPOSITORY = Path(__file__).resolve().parents[3]
HOME = Path("operator").absolute()
DEPLOYMENT = HOME / "synod-deploy"
PROGRAMS = HOME / "bin"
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


def install_stand_in(program: str, translate: Callable[[list[str]], list[str]]) -> None:
    """Installs a program that runs the command line which `translate` returns for its arguments."""
    path = PROGRAMS / program
    path.write_text(f"#!{sys.executable}\n" + Path(__file__).with_name("shim.py").read_text())
    path.chmod(0o755)
    listener = socket.create_server(f"{path}.socket", family=socket.AF_UNIX)

    def serve() -> None:
        while True:
            with listener.accept()[0] as connection:
                command = translate(json.loads(connection.makefile().readline()))
                connection.sendall(json.dumps(command).encode() + b"\n")

    spawn(serve)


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


def run(script: str, directory: Path = DEPLOYMENT) -> str:
    result = attempt(script, directory)
    assert result.returncode == 0, f"{script}\nfailed:\n{result.stdout}{result.stderr}"
    return result.stdout


def require_refusal(script: str, reason: str) -> None:
    result = attempt(script)
    assert result.returncode != 0, f"{script}\nwas not refused:\n{result.stdout}"
    assert reason in result.stderr, f"{script}\nfailed for another reason than {reason!r}:\n{result.stderr}"


def attempt(script: str, directory: Path = DEPLOYMENT) -> subprocess.CompletedProcess[str]:
    """Runs a script, and answers its request for confirmation with yes."""
    keyboard, terminal = os.openpty()
    os.write(keyboard, b"y\n")
    shell = ["zsh", "-fec", script]
    result = subprocess.run(
        shell, cwd=directory, env=ENVIRONMENT, stdin=terminal, capture_output=True, text=True, timeout=900, check=False
    )
    os.close(keyboard)
    os.close(terminal)
    with open("terminal.log", "a") as log:
        log.write(f"$ {script.strip()}\n{result.stdout}{result.stderr}\n")
    return result
