"""Runs a real Docker engine inside the test's namespaces. The engine shares no file, socket or network with the machine's."""

import ctypes
import json
import shutil
import socket
import subprocess
import sys
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, NoReturn

from background import until
from terminal import ENVIRONMENT, HOME

SOCKET = "/run/docker.sock"
LOG = Path("dockerd.log")
CLONE_NEWCGROUP = 0x02000000


def start_daemon() -> None:
    try:
        isolate_files()
        isolate_control_groups()
    except (OSError, subprocess.CalledProcessError) as error:
        skip(f"the kernel refused the engine's private mounts: {error}")
    configure_client()
    settings = {
        "hosts": [f"unix://{SOCKET}"],
        "data-root": str(Path("docker").absolute()),
        "exec-root": "/run/docker",
        "exec-opts": ["native.cgroupdriver=cgroupfs"],
        "cgroup-parent": f"/{Path.cwd().name}",
        # The engine's own bridge. Without this setting, containers would be given public name servers.
        "dns": ["172.17.0.1"],
    }
    Path("daemon.json").write_text(json.dumps(settings))
    with LOG.open("w") as log:
        daemon = subprocess.Popen(["tini", "-s", "--", "dockerd", "--config-file", "daemon.json"], stdout=log, stderr=log)
    until("the engine responds or exits", lambda: daemon.poll() is not None or responds())
    if daemon.poll() is not None:
        skip(f"dockerd cannot start here:\n{LOG.read_text()[-2000:]}")
    print(f"Docker {query('/version')['Version']}")


def query(path: str) -> Any:
    """Returns the response of the engine's API, or None if the object does not exist."""
    with closing(HTTPConnection("docker")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(SOCKET)
        connection.request("GET", path)
        response = connection.getresponse()
        if response.status == 404:
            return None
        assert response.status == 200, f"GET {path}: {response.read()!r}"
        return json.load(response)


def skip(reason: str) -> NoReturn:
    print(f"skipped: {reason}")
    sys.exit(77)


def cgroup_v1_hierarchies() -> list[tuple[str, str]]:
    """Returns the directory and the mount options of each hierarchy."""
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text().splitlines()]
    return [(directory, options) for _, directory, kind, options, *_ in mounts if kind == "cgroup"]


def responds() -> bool:
    with suppress(OSError):
        return query("/version") is not None
    return False


def isolate_files() -> None:
    """The engine writes to /run, /etc and /opt, whatever its settings."""
    subprocess.check_call(["mount", "-t", "tmpfs", "tmpfs", "/run"])
    for directory in ("/etc", "/opt"):
        layers = Path(f"/run/layers{directory}")
        (layers / "upper").mkdir(parents=True)
        (layers / "work").mkdir()
        options = f"lowerdir={directory},upperdir={layers}/upper,workdir={layers}/work"
        subprocess.check_call(["mount", "-t", "overlay", "-o", options, "overlay", directory])
    resolver = Path("/etc/resolv.conf")
    resolver.unlink(missing_ok=True)
    resolver.write_text("nameserver 127.0.0.1\n")


def isolate_control_groups() -> None:
    """Nests the containers' control groups in the test's own, so that the limits on the test also cover its containers.

    This applies only to cgroup v1. Under v2, a group that has processes cannot limit its children.
    """
    hierarchies = cgroup_v1_hierarchies()
    if not hierarchies:
        return
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWCGROUP) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a cgroup namespace")
    for directory, options in hierarchies:
        subprocess.check_call(["umount", directory])
        subprocess.check_call(["mount", "-t", "cgroup", "-o", options, "cgroup", directory])


def configure_client() -> None:
    ENVIRONMENT["DOCKER_HOST"] = f"unix://{SOCKET}"
    # BuildKit is the default only from Docker 23 on.
    ENVIRONMENT["DOCKER_BUILDKIT"] = "1"
    if compose := shutil.which("docker-compose"):
        plugins = HOME / ".docker/cli-plugins"
        plugins.mkdir(parents=True)
        (plugins / "docker-compose").symlink_to(compose)
