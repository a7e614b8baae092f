"""Completes the real control plane to a cluster: schedules its pods, and routes to the endpoints that it publishes."""

import shutil
import time
from pathlib import Path
from typing import Any

from node import PEER_PORT, RPC_PORT

from background import spawn
from container import Container
from control_plane import NAMESPACE, request, start_control_plane
from pod import Pod
from routing import BRIDGE_ADDRESS, Endpoint, create_network, publish_names, relay
from terminal import install_stand_in

LOAD_BALANCER_NAME = "bonn.example"


class Cluster:
    def __init__(self) -> None:
        self.containers: dict[str, Container] = {}
        self.pods: dict[str, Pod] = {}
        self.endpoint_slices: list[Any] = []
        create_network()
        start_control_plane()
        install_stand_in("kubectl", self._kubectl)
        relay(("127.0.0.1", RPC_PORT), lambda: min(self.endpoints("synod-rpc", "rpc"), default=None))
        relay((BRIDGE_ADDRESS, PEER_PORT), lambda: min(self.endpoints("synod-public", "peers"), default=None))
        spawn(self._reconcile)

    def is_ready(self, name: str) -> bool:
        return name in self.pods and self.pods[name].is_ready

    def data_volume(self, name: str) -> Path:
        return self.containers[name].data_volume()

    def evict(self, name: str) -> bool:
        """Evicts a pod as `kubectl drain` does. Returns False if the disruption budget forbids it."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return request("POST", f"{NAMESPACE}/pods/{name}/eviction", eviction, allowed_errors=(429,)) is not None

    def endpoints(self, service: str, port_name: str) -> list[Endpoint]:
        found = []
        for endpoint_slice in self.endpoint_slices:
            if service_of(endpoint_slice) == service:
                ports = {port["name"]: port["port"] for port in endpoint_slice["ports"] or []}
                found += [(endpoint["addresses"][0], ports[port_name]) for endpoint in published(endpoint_slice)]
        return found

    def _kubectl(self, arguments: list[str]) -> list[str]:
        match arguments:
            case ["exec", "-i", name, "--", *command]:
                return self._exec(name, command)
            case ["exec", name, "--", *command]:
                return ["sh", "-c", 'exec "$@" < /dev/null', "sh", *self._exec(name, command)]
        return [str(shutil.which("kubectl")), "--warnings-as-errors", *arguments]

    def _exec(self, name: str, command: list[str]) -> list[str]:
        container = self.containers.get(name)
        return container.command_line(command) if container else ["false"]

    def _reconcile(self) -> None:
        while True:
            for manifest in request("GET", f"{NAMESPACE}/pods")["items"]:
                self._reconcile_pod(manifest)
            self.endpoint_slices = request("GET", "/apis/discovery.k8s.io/v1/namespaces/synod/endpointslices")["items"]
            self._publish_names()
            time.sleep(1)

    def _reconcile_pod(self, manifest: Any) -> None:
        name = manifest["metadata"]["name"]
        if "nodeName" not in manifest["spec"]:
            pod = Pod(manifest)
            request("POST", "/api/v1/nodes", {"metadata": {"name": pod.machine}})
            request("POST", f"{pod.path}/binding", {"metadata": {"name": name}, "target": {"name": pod.machine}})
            self.pods[name] = pod
            spawn(pod.run, self.containers)
        if "deletionTimestamp" in manifest["metadata"]:
            self.pods[name].deleted.set()

    def _publish_names(self) -> None:
        addresses = {LOAD_BALANCER_NAME: BRIDGE_ADDRESS}
        for endpoint_slice in self.endpoint_slices:
            if "service.kubernetes.io/headless" in endpoint_slice["metadata"]["labels"]:
                for endpoint in published(endpoint_slice):
                    addresses[f"{endpoint['hostname']}.{service_of(endpoint_slice)}"] = endpoint["addresses"][0]
        publish_names(addresses)


def service_of(endpoint_slice: Any) -> str:
    return str(endpoint_slice["metadata"]["labels"]["kubernetes.io/service-name"])


def published(endpoint_slice: Any) -> list[Any]:
    return [endpoint for endpoint in endpoint_slice["endpoints"] or [] if endpoint["conditions"]["ready"]]
