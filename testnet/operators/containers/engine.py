"""Stands in for Docker's engine: runs the services that the real `docker-compose config` renders."""

import json
import shutil
import subprocess
from functools import partial
from pathlib import Path
from typing import Any

from host import Host

from background import until
from container import Container, Mount, temporary_volume, volume
from routing import Endpoint, publish_names, relay
from terminal import DEPLOYMENT, ENVIRONMENT, install_stand_in

STOP_GRACE_SECONDS = 10
# Docker gives a new volume the owner of the image's /data.
IMAGE_USER = 1000


class Engine:
    def __init__(self) -> None:
        self.containers: dict[str, Container] = {}
        self.services: dict[str, Any] = {}
        self.published: set[Endpoint] = set()
        self.one_off_host = Host()
        install_stand_in("docker", self._docker)

    def is_ready(self, name: str) -> bool:
        kind, *command = self.services[name]["healthcheck"]["test"]
        assert kind == "CMD"
        self.containers[name].require_running()
        return self.containers[name].execute(command).returncode == 0

    def data_volume(self, name: str) -> Path:
        return self._create(render(), name, self.one_off_host).data_volume()

    def _docker(self, arguments: list[str]) -> list[str]:
        match arguments:
            case ["compose", "config", *flags]:
                return ["docker-compose", "config", *flags]
            case ["compose", "--progress", "quiet", "run", "--rm", "-T", name, *command]:
                project = render()
                entrypoint = project["services"][name]["entrypoint"]
                return self._create(project, name, self.one_off_host).command_line(entrypoint + command)
            case ["compose", "exec", "-T", name, *command]:
                return self.containers[name].command_line(command) if name in self.containers else ["false"]
            case ["compose", "up", "--detach", "--wait"]:
                self._up([])
                until("all containers are healthy", lambda: all(map(self.is_ready, self.containers)))
            case ["compose", "up", "--detach", "--force-recreate", name]:
                self._remove(name)
                self._up([name])
            case ["compose", "up", "--detach", *names]:
                self._up(names)
            case ["compose", "rm", "--stop", "--force", name]:
                self._remove(name)
            case ["volume", "rm", "--force", name]:
                shutil.rmtree(Path("volumes", name))
            case _:
                raise AssertionError(f"the stand-in for docker does not support {arguments}")
        return ["true"]

    def _up(self, names: list[str]) -> None:
        project = render()
        for name in names or project["services"]:
            service = project["services"][name]
            if self.services.get(name) == service:
                continue
            self._remove(name)
            container = self._create(project, name, Host())
            container.start()
            self.services[name] = service
            self.containers[name] = container
            self._publish_names()
            for port in service["ports"]:
                self._publish_port(name, port)

    def _remove(self, name: str) -> None:
        if container := self.containers.pop(name, None):
            del self.services[name]
            container.stop(STOP_GRACE_SECONDS)
            container.host.close()
            self._publish_names()

    def _create(self, project: Any, name: str, host: Host) -> Container:
        service = project["services"][name]
        mounts = [Mount(temporary_volume(), target) for target in service["tmpfs"]]
        for mount in service["volumes"]:
            source = Path(mount["source"])
            if mount["type"] == "volume":
                source = volume(project["volumes"][mount["source"]]["name"], IMAGE_USER, IMAGE_USER, 0o755)
            mounts.append(Mount(source, mount["target"], mount.get("read_only", False)))
        for secret in service["secrets"]:
            mounts.append(Mount(Path(project["secrets"][secret["source"]]["file"]), secret["target"], True))
        user, group = map(int, service["user"].split(":"))
        command = service["entrypoint"] + service["command"]
        return Container(name, service["image"], host, command, service["environment"], mounts, user, group, service["read_only"])

    def _publish_names(self) -> None:
        publish_names({name: container.host.address for name, container in self.containers.items()})

    def _publish_port(self, name: str, port: Any) -> None:
        assert port.get("host_ip") == "127.0.0.1", f"{name} publishes a port beyond loopback"
        listen = (port["host_ip"], int(port["published"]))
        if listen not in self.published:
            self.published.add(listen)
            relay(listen, partial(self._endpoint, name, port["target"]))

    def _endpoint(self, name: str, port: int) -> Endpoint | None:
        container = self.containers.get(name)
        return (container.host.address, port) if container else None


def render() -> Any:
    return json.loads(subprocess.check_output(["docker-compose", "config", "--format", "json"], cwd=DEPLOYMENT, env=ENVIRONMENT))
