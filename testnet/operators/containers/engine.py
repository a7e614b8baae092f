"""Observes the containers that Compose runs under the real engine. The scenarios use it as they use a Cluster."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

from host import Host

from daemon import query, skip, start_daemon
from images import build_from_binary
from terminal import DEPLOYMENT, HOME, attempt


class ContainerHost(Host):
    """The network namespace that a runtime has created for a container."""

    def __init__(self, address: str, find_process: Callable[[], int]) -> None:
        self.address = address
        self.find_process = find_process

    def run(self, line: str, stdin: str = "") -> str:
        self.prefix = ["nsenter", "--target", str(self.find_process()), "--net"]
        return super().run(line, stdin)


class DockerContainer:
    """A container, as the engine described it at one moment."""

    def __init__(self, description: Any) -> None:
        self.description = description
        self.name = description["Config"]["Labels"]["com.docker.compose.service"]
        self.image = description["Config"]["Image"]
        (network,) = description["NetworkSettings"]["Networks"].values()
        self.host = ContainerHost(network["IPAddress"], lambda: description["State"]["Pid"])

    def current_state(self) -> Any:
        return query(f"/containers/{self.description['Id']}/json")["State"]

    def require_running(self) -> None:
        state = self.current_state()
        assert state["Running"], f"{self.name} exited with code {state['ExitCode']}"
        assert self.description["RestartCount"] == 0, f"{self.name} has exited, and the engine has restarted it"
        assert state["StartedAt"] == self.description["State"]["StartedAt"], f"{self.name} was restarted"

    def data_volume(self) -> Path:
        return next(Path(mount["Source"]) for mount in self.description["Mounts"] if mount["Destination"] == "/data")


class Engine:
    def __init__(self) -> None:
        start_daemon()
        if attempt("docker compose version", HOME).returncode != 0:
            skip("the test needs Docker's plugin compose, or the program docker-compose")
        if not query("/info")["MemoryLimit"]:
            skip("the kernel does not let the engine limit a container's memory")
        build_from_binary()

    @property
    def containers(self) -> dict[str, DockerContainer]:
        """Returns the members' running containers, without those of `docker compose run`."""
        found = {}
        for summary in query("/containers/json"):
            if summary["Labels"].get("com.docker.compose.oneoff") != "False":
                continue
            description = query(f"/containers/{summary['Id']}/json")
            if description and description["State"]["Running"]:
                container = DockerContainer(description)
                found[container.name] = container
        return found

    def is_ready(self, name: str) -> bool:
        container = self.containers[name]
        container.require_running()
        return bool(container.current_state()["Health"]["Status"] == "healthy")

    def data_volume(self, name: str) -> Path:
        return Path(query(f"/volumes/{volume_name(name)}")["Mountpoint"])


def volume_name(member: str) -> str:
    return member.replace("synod-", f"{DEPLOYMENT.name}_data-")
