"""Builds Synod's image with the commands of docs/container.md, and runs a test network in it.

The engine can pull nothing, so the two images that the Containerfile names are made here. The base is a minimal Debian 12.
The builder adds a C compiler, git, this machine's Rust, and the crates of Cargo.lock.
"""

import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

from node import SYNOD, WEB_PORT

from background import until
from daemon import query, skip
from routing import responds_with_success
from terminal import HOME, REPOSITORY, attempt, documented, run

PAGE = "container.md"
DEBIAN_SYSTEMS = Path(os.environ["SYNOD_IMAGE_CACHE"])
PAUSE_IMAGE = "registry.example/pause:1"
COMPILATION_SECONDS = 4 * 3600
CARGO_CONFIGURATION = """
[source.crates-io]
replace-with = "local"

[source.local]
directory = "/usr/local/cargo/crates"
"""


def build_from_binary() -> None:
    import_base()
    context = Path("binary").absolute()
    context.mkdir()
    shutil.copy(SYNOD, context / "synod")
    run(documented(PAGE, "Package a binary", **{"target/release": str(context)}), REPOSITORY)


def export_for_cluster() -> Path:
    """Returns an archive with the image under each name that the scenarios use, and with the image of a pod's sandbox."""
    build_from_binary()
    manifest = (REPOSITORY / "cli/release/deploy/kubernetes/committee/kustomization.yaml").read_text()
    (current_tag,) = re.findall(r"newTag: (.*)", manifest)
    names = [f"registry.example/synod:{tag}" for tag in ("0.9.0", current_tag, "next")]
    for name in names:
        run(f"docker tag synod {name}", HOME)
    run(f"""printf 'FROM synod\\nENTRYPOINT ["sleep", "infinity"]' | docker build --tag {PAUSE_IMAGE} -""", HOME)

    archive = Path("images.tar").absolute()
    run(f"docker save --output {archive} {PAUSE_IMAGE} {' '.join(names)}", HOME)
    return archive


def build_from_source() -> None:
    import_base()
    import_builder()
    # The build takes so long that the checkout may have another commit by its end.
    commit = None
    if (REPOSITORY / ".git").is_dir():
        commit = subprocess.check_output(["git", "rev-parse", "--short=7", "HEAD"], cwd=REPOSITORY, text=True).strip()
    run(documented(PAGE, "Build the image"), REPOSITORY, COMPILATION_SECONDS)
    version = run("docker run --rm synod --version", HOME)
    print(f"  built {version.strip()}")
    if commit is not None:
        assert commit in version, f"the binary does not name the commit {commit}"


def run_test_network() -> None:
    """The network must become healthy, accept a payment through its published port, and stop cleanly."""
    command = documented(PAGE, "A test network", **{"docker run": "docker run --detach --health-interval 2s"})
    container = run(command, HOME).strip()

    def is_healthy() -> bool:
        state = query(f"/containers/{container}/json")["State"]
        assert state["Running"], attempt(f"docker logs {container} 2>&1", HOME).stdout
        return bool(state["Health"]["Status"] == "healthy")

    until("the test network is healthy", is_healthy)
    assert responds_with_success(("127.0.0.1", WEB_PORT), "/", timeout_seconds=30), "the explorer is not published"
    run(f"SYNOD_HOME={HOME}/visitor synod wallet send --from dev0 --to dev1 1", HOME)
    assert run(f"docker exec {container} id -u", HOME) == "1000\n"
    run(f"docker stop {container}", HOME)
    assert query(f"/containers/{container}/json")["State"]["ExitCode"] == 0, "SIGTERM did not stop the network cleanly"
    run(f"docker rm --volumes {container}", HOME)


def import_base() -> None:
    image = default_image("BASE")
    run(f"docker import {DEBIAN_SYSTEMS}/base.tar {image}", HOME)
    trial = attempt(f"docker run --rm {image} true", HOME)
    if trial.returncode != 0:
        skip(f"the engine cannot start a container here: {trial.stderr}")


def import_builder() -> None:
    """containers.sh has copied the crates to the working directory."""
    image = default_image("BUILDER")
    toolchain = Path(subprocess.check_output(["rustc", "--print", "sysroot"], text=True).strip())
    print(f"  {image} is made from {subprocess.check_output(['rustc', '--version'], text=True).strip()}")
    Path("cargo.toml").write_text(CARGO_CONFIGURATION)
    system = Path(shutil.copy(DEBIAN_SYSTEMS / "builder.tar", Path.cwd()))
    with tarfile.open(system, "a") as archive:
        archive.add(toolchain / "bin", "usr/local/rust/bin")
        archive.add(toolchain / "lib", "usr/local/rust/lib")
        archive.add("crates", "usr/local/cargo/crates")
        archive.add("cargo.toml", "usr/local/cargo/config.toml")
    environment = "ENV CARGO_HOME=/usr/local/cargo PATH=/usr/local/rust/bin:/usr/bin:/bin"
    run(f"docker import --change '{environment}' {system} {image}", HOME)
    system.unlink()


def default_image(argument: str) -> str:
    containerfile = (REPOSITORY / "cli/release/Containerfile").read_text()
    (image,) = re.findall(rf"^ARG {argument}=(.*)$", containerfile, re.MULTILINE)
    return str(image)
