"""A machine of the cluster: a real kubelet and containerd, with their own network, mounts, processes and control groups."""

import json
import os
import shutil
import subprocess
from pathlib import Path

from host import run

from images import PAUSE_IMAGE
from routing import BRIDGE_ADDRESS, create_host
from terminal import ENVIRONMENT

CNI_PLUGINS = os.environ.get("CNI_PATH", "/usr/lib/cni")
CONTAINERD_SETTINGS = """
version = 2

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause_image}"
# AppArmor profiles belong to the whole machine.
disable_apparmor = true
disable_hugetlb_controller = true
# The test's processes get no protection from the OOM killer.
restrict_oom_score_adj = true

[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "{plugins}"
conf_dir = "{networks}"
"""


class Machine:
    def __init__(self, number: int, images: Path) -> None:
        self.name = f"machine-{number}"
        self.directory = Path(self.name).absolute()
        self.host = create_host()
        # containers.sh removes the control groups whose names begin with that of the working directory.
        self.cgroup = f"{Path.cwd().name}-{self.name}"
        pod_addresses = f"172.30.{number}.0/24"
        run(f"ip route add {pod_addresses} via {self.host.address}")

        self.directory.mkdir()
        self._configure_containerd(pod_addresses)
        self._configure_kubelet()

        namespaces = ["unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]
        boot = [str(Path(__file__).with_name("boot.sh")), self.name, self.host.address, self.cgroup, str(images)]
        self.log = self.directory / "kubelet.log"
        with self.log.open("w") as log:
            command = [*self.host.prefix, *namespaces, "tini", "--", *boot]
            self.process = subprocess.Popen(command, cwd=self.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def cut_power(self) -> None:
        """A dead machine tells neither its peers nor the API server."""
        self.host.unplug()
        self.process.kill()
        self.process.wait()

    def _configure_containerd(self, pod_addresses: str) -> None:
        networks = self.directory / "networks"
        networks.mkdir()
        addresses = {"type": "host-local", "subnet": pod_addresses, "routes": [{"dst": "0.0.0.0/0"}]}
        network = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": addresses}]}
        (networks / "pods.conflist").write_text(json.dumps(network))
        settings = CONTAINERD_SETTINGS.format(pause_image=PAUSE_IMAGE, plugins=CNI_PLUGINS, networks=networks)
        (self.directory / "containerd.toml").write_text(settings)

    def _configure_kubelet(self) -> None:
        settings = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            # Only the test's own processes can reach the kubelet.
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [BRIDGE_ADDRESS],
            "clusterDomain": "cluster.local",
            "cgroupDriver": "cgroupfs",
            "cgroupRoot": f"/{self.cgroup}",
            "failCgroupV1": False,
            "failSwapOn": False,
            # The kubelet fails instead of changing a setting of the kernel.
            "protectKernelDefaults": True,
            "oomScoreAdj": 0,
            "makeIPTablesUtilChains": False,
            # The disk is shared with other programs, and a deleted image could not be pulled again.
            "evictionHard": {"memory.available": "100Mi"},
            "imageGCHighThresholdPercent": 100,
        }
        (self.directory / "kubelet.json").write_text(json.dumps(settings))
        shutil.copy(ENVIRONMENT["KUBECONFIG"], self.directory / "kubeconfig")
