"""Runs a cluster of five machines, and observes its pods. The scenarios use it as they use an Engine.

Each volume is a directory that all machines can mount, like a network disk. A TCP relay stands in for kube-proxy and for the
load balancer, and follows the endpoints that the control plane publishes.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import Any

from node import PEER_PORT, RPC_PORT

from background import until
from control_plane import NAMESPACE, request, start_control_plane
from daemon import cgroup_v1_hierarchies, skip, start_daemon
from engine import ContainerHost
from images import export_for_cluster
from machine import Machine
from routing import BRIDGE_ADDRESS, Endpoint, create_network, relay

MACHINE_COUNT = 5
# A released volume is never used again, so this must cover every claim of a run.
VOLUME_COUNT = 24
VOLUMES = Path("volumes").absolute()


class PodContainer:
    """A pod's main container, as the API server described it at one moment."""

    def __init__(self, pod: Any) -> None:
        self.name = pod["metadata"]["name"]
        self.machine = pod["spec"]["nodeName"]
        self.image = pod["spec"]["containers"][0]["image"]
        self.id = container_status(pod)["containerID"].removeprefix("containerd://")
        self.host = ContainerHost(pod["status"]["podIP"], self._find_process)

    def require_running(self) -> None:
        status = container_status(request("GET", f"{NAMESPACE}/pods/{self.name}"))
        assert status["restartCount"] == 0, f"{self.name} has exited or failed a probe, and the kubelet has restarted it"
        assert "running" in status["state"], f"{self.name} is not running: {status['state']}"
        assert status["containerID"].endswith(self.id), f"{self.name} was replaced"

    def data_volume(self) -> Path:
        return volume_of(self.name)

    def _find_process(self) -> int:
        for process in sorted(int(name) for name in os.listdir("/proc") if name.isdigit()):
            with suppress(OSError):
                if self.id in Path(f"/proc/{process}/cgroup").read_text():
                    return process
        raise AssertionError(f"{self.name} has no process")


class Cluster:
    def __init__(self) -> None:
        if not cgroup_v1_hierarchies():
            skip("the test can confine its kubelets only under cgroup v1")
        # Docker only builds the image. If it had to enable forwarding itself, it would drop the pods' packets.
        create_network()
        start_daemon()
        images = export_for_cluster()

        start_control_plane()
        machines = [Machine(number, images) for number in range(1, MACHINE_COUNT + 1)]
        self.machines = {machine.name: machine for machine in machines}
        create_volumes()
        until("all machines are ready", self._machines_are_ready)
        print(f"{MACHINE_COUNT} kubelets of {request('GET', '/api/v1/nodes')['items'][0]['status']['nodeInfo']['kubeletVersion']}")

        relay(("127.0.0.1", RPC_PORT), lambda: min(self.endpoints("synod-rpc", "rpc"), default=None))
        relay((BRIDGE_ADDRESS, PEER_PORT), lambda: min(self.endpoints("synod-public", "peers"), default=None))

    @property
    def containers(self) -> dict[str, PodContainer]:
        """Returns the members' running containers."""
        pods = request("GET", f"{NAMESPACE}/pods")["items"]
        return {pod["metadata"]["name"]: PodContainer(pod) for pod in pods if is_running(pod)}

    def is_ready(self, name: str) -> bool:
        pod = request("GET", f"{NAMESPACE}/pods/{name}", allowed_errors=(404,))
        if pod is None or not is_running(pod):
            return False
        assert container_status(pod)["restartCount"] == 0, f"the kubelet has restarted {name}"
        return has_condition(pod, "Ready", "True")

    def is_unschedulable(self, name: str) -> bool:
        pod = request("GET", f"{NAMESPACE}/pods/{name}", allowed_errors=(404,))
        return pod is not None and has_condition(pod, "PodScheduled", "False")

    def data_volume(self, name: str) -> Path:
        return volume_of(name)

    def evict(self, name: str) -> bool:
        """Evicts a pod as `kubectl drain` does. Returns False if the disruption budget forbids it."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return request("POST", f"{NAMESPACE}/pods/{name}/eviction", eviction, allowed_errors=(429,)) is not None

    def endpoints(self, service: str, port_name: str) -> list[Endpoint]:
        query = f"labelSelector=kubernetes.io/service-name={service}"
        found = []
        for endpoint_slice in request("GET", f"/apis/discovery.k8s.io/v1/namespaces/synod/endpointslices?{query}")["items"]:
            ports = {port["name"]: port["port"] for port in endpoint_slice["ports"] or []}
            for endpoint in endpoint_slice["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    found.append((endpoint["addresses"][0], ports[port_name]))
        return found

    def _machines_are_ready(self) -> bool:
        for machine in self.machines.values():
            if machine.process.poll() is not None:
                skip(f"a kubelet cannot start here:\n{machine.log.read_text()[-2000:]}")
        nodes = request("GET", "/api/v1/nodes")["items"]
        return sum(has_condition(node, "Ready", "True") for node in nodes) == MACHINE_COUNT


def create_volumes() -> None:
    """Creates the default storage class and its volumes. A new volume looks like a new ext4 file system."""
    storage_class = {
        "metadata": {"name": "disk", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner",
    }
    request("POST", "/apis/storage.k8s.io/v1/storageclasses", storage_class)

    any_machine = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    for number in range(VOLUME_COUNT):
        directory = VOLUMES / f"disk-{number}"
        (directory / "lost+found").mkdir(mode=0o700, parents=True)
        spec = {
            "storageClassName": "disk",
            "capacity": {"storage": "20Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": str(directory)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [any_machine]}},
        }
        request("POST", "/api/v1/persistentvolumes", {"metadata": {"name": directory.name}, "spec": spec})


def volume_of(member: str) -> Path:
    claim = request("GET", f"{NAMESPACE}/persistentvolumeclaims/data-{member}")
    return VOLUMES / str(claim["spec"]["volumeName"])


def is_running(pod: Any) -> bool:
    if "deletionTimestamp" in pod["metadata"] or "containerStatuses" not in pod["status"]:
        return False
    return "running" in container_status(pod)["state"]


def container_status(pod: Any) -> Any:
    (status,) = pod["status"]["containerStatuses"]
    return status


def has_condition(resource: Any, kind: str, status: str) -> bool:
    conditions = resource["status"].get("conditions", [])
    return any(condition["type"] == kind and condition["status"] == status for condition in conditions)
