"""Runs backup.sh against a chain that is rolled back. The script must fail, and keep the archives that it has.

A member of a local test network stands in for the container, because `synod testnet restore` rolls all members back at once.
"""

import re
import shutil
from pathlib import Path

from routing import Rpc
from scenarios import settled_height
from terminal import DEPLOYMENT, ENVIRONMENT, REPOSITORY, require_refusal, run

BACKUP = DEPLOYMENT / "backup"
COMMAND = "./backup.sh compose"
WAY_ON = "If the chain was rolled back, move backup/ to a safe place"
LOCAL_PLATFORM = """
list_members() { echo synod-0; }
prepare_member() { :; }
run_script() { sh "scripts/$2" "${@:3}"; }
"""


def check_backups_after_rollback() -> None:
    create_deployment()
    pay(count=1, amount=1)
    run("synod testnet snapshot early")
    pay(count=3, amount=2)
    run(COMMAND)
    saved = archives()
    (name,) = saved
    saved_height = int(name.removesuffix(".synod").split("-to-")[1])

    print("backup: a shorter chain is refused")
    run("synod testnet restore early")
    assert height() < saved_height
    require_refused_backup(saved)

    print("backup: another branch of the same length is refused")
    pay(count=saved_height - height(), amount=3)
    assert height() == saved_height
    require_refused_backup(saved)

    print("backup: a longer branch is refused")
    pay(count=2, amount=3)
    require_refused_backup(saved)

    print("backup: a new backup begins once the old one is moved away")
    run(f"mv backup old-backup && {COMMAND}")
    pay(count=1, amount=4)
    run(COMMAND)
    assert len(archives()) == 2
    run("synod testnet down")


def create_deployment() -> None:
    shutil.copytree(REPOSITORY / "cli/release/deploy", DEPLOYMENT)
    (DEPLOYMENT / "platforms/compose.sh").write_text(LOCAL_PLATFORM)
    for script in (DEPLOYMENT / "scripts").glob("*.sh"):
        script.write_text(re.sub(r"(?<![\w/])/(data|scripts)\b", rf"{DEPLOYMENT}/\1", script.read_text()))

    run("synod testnet up --ordering paxos --nodes 3")
    (DEPLOYMENT / "data").mkdir()
    (DEPLOYMENT / "data/node").symlink_to(Path(ENVIRONMENT["SYNOD_HOME"], "testnet/node0"))


def require_refused_backup(saved: dict[str, bytes]) -> None:
    require_refusal(COMMAND, WAY_ON)
    assert archives() == saved, "the failed run changed backup/"


def archives() -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in BACKUP.iterdir() if path.name != "genesis.json"}


def pay(count: int, amount: int) -> None:
    """Each payment adds one block. Another amount gives another block."""
    for _ in range(count):
        run(f"synod wallet send --from dev0 --to dev1 {amount}.{height()}")


def height() -> int:
    return settled_height(Rpc("127.0.0.1"))
