"""What an operator does differently in each of the three deployments."""

import json
import re
import shutil
from abc import ABC, abstractmethod

from node import PEER_PORT

from background import until
from cluster import Cluster, PodContainer
from engine import DockerContainer, Engine
from partners import Partner, Partners
from routing import LOAD_BALANCER_NAME
from terminal import DEPLOYMENT, REPOSITORY, documented, require_refusal, run

FOUR_MEMBERS = ("synod-0", "synod-1", "synod-2", "synod-3")

AnyContainer = PodContainer | DockerContainer
AnyNode = AnyContainer | Partner


class Deployment(ABC):
    platform: str
    page: str
    rpc_host_name: str
    runtime: Engine | Cluster
    members: tuple[str, ...] = FOUR_MEMBERS
    # The member that loses its volume in the manual's example.
    victim = "synod-2"

    def __init__(self) -> None:
        run(documented(f"{self.platform}.md", "Prepare"), REPOSITORY)
        self.owner = re.findall(r"0x[0-9a-fA-F]{40}", run("synod wallet list --json"))[0]

    @abstractmethod
    def apply(self) -> None:
        """Starts whatever is not running, without waiting for readiness."""

    @abstractmethod
    def set_image_tag(self, tag: str) -> None: ...

    @abstractmethod
    def recreate(self, name: str) -> None:
        """Replaces a member's container, without consulting a probe."""

    @abstractmethod
    def move(self, name: str) -> None: ...

    @abstractmethod
    def lose_all_volumes(self) -> None:
        """Replaces all volumes with empty ones, and starts the containers again."""

    def follow(self, heading: str, **placeholders: str) -> None:
        run(documented(self.page, heading, **placeholders))

    def founding_command(self) -> str:
        return documented(self.page, "Found the network", ADDRESS=self.owner)

    def found(self) -> None:
        run(self.founding_command())
        self.follow("Start")

    def rejoin(self) -> None:
        self.follow("Rejoin")

    def all_nodes(self) -> list[AnyNode]:
        return list(self.runtime.containers.values())

    def peers(self) -> list[str]:
        return [name for name in self.members if name != self.victim]

    def stop_peers(self) -> None:
        for name in self.peers():
            (self.runtime.data_volume(name) / "maintenance").touch()
            self.recreate(name)

    def start_peers(self) -> None:
        for name in self.peers():
            (self.runtime.data_volume(name) / "maintenance").unlink()

    def await_containers(self) -> None:
        until("all containers run", lambda: set(self.runtime.containers) == set(self.members))


class Compose(Deployment):
    platform = "compose"
    page = "compose.md"
    rpc_host_name = "synod-0"
    runtime: Engine

    def __init__(self) -> None:
        self.runtime = Engine()
        super().__init__()

    def apply(self) -> None:
        run("docker compose up --detach")

    def set_image_tag(self, tag: str) -> None:
        run(f"docker tag synod synod:{tag}")
        run(f"echo SYNOD_IMAGE=synod:{tag} >> .env")

    def recreate(self, name: str) -> None:
        run(f"docker compose up --detach --force-recreate {name}")

    def move(self, name: str) -> None:
        container = self.runtime.containers[name]
        run(f"docker compose stop {name}")
        assert container.current_state()["ExitCode"] == 0, f"{name} did not stop cleanly"
        # The engine would give the member its old address again, so another container takes that address first.
        network = f"{DEPLOYMENT.name}_default"
        run(f"docker run --detach --name occupant --network {network} --no-healthcheck --entrypoint sleep synod infinity")
        run(f"docker compose up --detach {name} && docker rm --force --volumes occupant")

    def lose_all_volumes(self) -> None:
        run("docker compose kill && ./project.sh erase --all")
        self.apply()


class Committee(Deployment):
    platform = "kubernetes"
    page = "kubernetes.md"
    rpc_host_name = "synod-rpc.synod"
    variant = "committee"
    runtime: Cluster

    def __init__(self) -> None:
        self.runtime = Cluster()
        super().__init__()
        self.apply()

    def apply(self) -> None:
        self.follow("Start")
        self.await_containers()

    def set_image_tag(self, tag: str) -> None:
        path = DEPLOYMENT / "kubernetes" / self.variant / "kustomization.yaml"
        path.write_text(re.sub(r"newTag: .*", f"newTag: {tag}", path.read_text()))

    def recreate(self, name: str) -> None:
        run(f"kubectl delete pod {name}")
        self.await_containers()

    def move(self, name: str) -> None:
        machine = self.runtime.containers[name].machine
        self.follow("Move a pod", MACHINE=machine)
        self.await_containers()
        run(f"kubectl uncordon {machine}")

    def lose_all_volumes(self) -> None:
        run("kubectl scale statefulset synod --replicas 0 && kubectl delete pvc --all")
        self.apply()


class Member(Committee):
    page = "kubernetes-member.md"
    variant = "member"
    members = ("synod-0",)
    victim = "synod-0"

    def founding_command(self) -> str:
        return documented(self.page, "Generate the keys")

    def found(self) -> None:
        keys = json.loads(run(self.founding_command()))
        require_refusal("kubectl exec synod-0 -- sh /scripts/founding.sh finish", "genesis.json is missing")
        # The genesis may take days to arrive, so the keys must survive a restart.
        self.recreate("synod-0")
        address = f"/dns4/{LOAD_BALANCER_NAME}/tcp/{PEER_PORT}/p2p/{keys['peer_id']}"
        self.partners = Partners(f"--member bonn={keys['key']} --peer {address} --alloc {self.owner}=1000000")
        self.partners.start()
        shutil.copy(self.partners.genesis_file, DEPLOYMENT)
        self.follow("Join the network", PEER=" --bootstrap ".join(self.partners.peer_addresses))

    def rejoin(self) -> None:
        super().rejoin()
        self.follow("Sign a change")
        self.partners.sign_and_submit("signed.json")

    def move(self, name: str) -> None:
        assert not self.runtime.evict(name), "the disruption budget allowed an eviction"
        self.follow("Move the pod", MACHINE=self.runtime.containers[name].machine)

    def all_nodes(self) -> list[AnyNode]:
        return [*super().all_nodes(), *self.partners.nodes]

    def stop_peers(self) -> None:
        self.partners.stop()

    def start_peers(self) -> None:
        self.partners.start()
