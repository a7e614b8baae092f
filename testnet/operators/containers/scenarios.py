"""The life of a deployment. Each scenario starts from the state that the previous one leaves."""

import json
import shutil
import subprocess
import tarfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from load import Client, repeating
from node import WEB_PORT

from background import until
from cluster import Cluster
from daemon import skip
from deployments import AnyContainer, AnyNode, Committee, Compose, Deployment, Member
from images import run_test_network
from routing import Rpc, create_host, responds_with_success
from terminal import DEPLOYMENT, ENVIRONMENT, REPOSITORY, attempt, documented, require_refusal, run

KEY_ARCHIVES = DEPLOYMENT / "secrets/keys"
BACKUP = DEPLOYMENT / "backup"
PAYEE = "0x" + "66" * 20
# Longer than a node's startup check for a restored copy, plus a period of the readiness probe.
OBSERVATION_SECONDS = 20


def the_image_runs_a_test_network(_: Compose) -> None:
    run_test_network()


def a_failed_founding_changes_nothing(deployment: Deployment) -> None:
    found = f"./found.sh {deployment.platform}"
    require_refusal(f"{found} --ordering mistyped", "mistyped")
    require_refusal(f"{found} --state missing.json", "cannot read")
    require_refusal(f"{found} --state compose.yaml", "state.json")
    if len(deployment.members) == 4:
        require_refusal(f"{found} --ordering zab", "use 3 or 5")
    assert volume_entries(deployment) == []
    last_volume = deployment.runtime.data_volume(deployment.members[-1])
    for name in ("founding", "votes", ".hidden"):
        (last_volume / name).mkdir()
        require_refusal(deployment.founding_command(), "needs an empty volume")
        assert volume_entries(deployment) == [last_volume / name]
        (last_volume / name).rmdir()


def first_start(deployment: Deployment) -> None:
    deployment.found()
    await_agreement(deployment)
    run(documented(f"{deployment.platform}.md", "Send a payment"))
    for name in deployment.members:
        assert serves(deployment.runtime.containers[name], "/"), f"{name} has no explorer"
        with tarfile.open(KEY_ARCHIVES / f"{name}.tar.gz") as archive:
            assert sorted(archive.getnames()) == ["genesis.json", "node.key", "node.toml", "validator.key"]


def ports_are_published_only_on_loopback(deployment: Compose) -> None:
    for container in deployment.runtime.containers.values():
        ports = container.description["NetworkSettings"]["Ports"].values()
        assert {binding["HostIp"] for bindings in ports for binding in bindings or []} == {"127.0.0.1"}


def a_forwarded_port_reaches_the_members(_: Committee) -> None:
    # On the test's own loopback, the relay already has the RPC port.
    laptop = create_host()
    forward = documented("kubernetes.md", "Connect").split()
    with subprocess.Popen([*laptop.prefix, *forward], env=ENVIRONMENT, stdout=subprocess.DEVNULL) as kubectl:
        try:
            until("the forwarded port responds", lambda: attempt(f"{' '.join(laptop.prefix)} synod chain status").returncode == 0)
        finally:
            kubectl.terminate()


def temporary_files_end_with_the_pod(deployment: Committee) -> None:
    run(f"kubectl exec {deployment.victim} -- touch /tmp/token")
    deployment.recreate(deployment.victim)
    await_agreement(deployment)
    run(f"kubectl exec {deployment.victim} -- test ! -e /tmp/token")


def a_copy_cannot_delete_the_chain(deployment: Compose) -> None:
    keys = validator_keys(deployment)
    containers = list(deployment.runtime.containers.values())

    run("cp -R . ../rehearsal")
    for command in ("./project.sh erase --all", "./restart.sh compose", "./found.sh compose --ordering pbft"):
        require_refusal(f"cd ../rehearsal && {command}", "copied or moved")
    require_refusal(f"cd ../rehearsal && ./project.sh keep {DEPLOYMENT.name}", "runs from")
    run("cd ../rehearsal && docker compose down --volumes && ./project.sh new && ./project.sh erase --all")

    # A copy with the original's name resolves to the original's project.
    namesake = f"../elsewhere/{DEPLOYMENT.name}"
    run(f"mkdir ../elsewhere && cp -R . {namesake}")
    require_refusal(f"cd {namesake} && ./project.sh new", "already has volumes")
    require_refusal(f"cd {namesake} && ./project.sh erase --all", "copied or moved")
    for container in containers:
        container.require_running()
    run(f"cd {namesake} && docker compose down --volumes")
    deployment.follow("Start")
    assert validator_keys(deployment) == keys
    await_agreement(deployment)


def a_member_is_killed_at_its_memory_limit_and_votes_again(deployment: Compose) -> None:
    def allocate(mebibytes: int) -> int:
        fill_buffer = f"dd if=/dev/zero of=/dev/null iflag=fullblock count=1 bs={mebibytes}M"
        return attempt(f"docker compose exec -T {deployment.victim} {fill_buffer}").returncode

    container = deployment.runtime.containers[deployment.victim]
    worst_block_mebibytes = 3200
    assert allocate(worst_block_mebibytes) == 0, "the limit is too low for the worst block"
    container.require_running()
    # On a machine with swap, the container could exceed its limit by swapping.
    run(f"docker update --memory-swap {container.description['HostConfig']['Memory']} {container.description['Id']}")
    # The kernel must choose the node, as it would if the node itself had allocated the memory.
    Path(f"/proc/{container.description['State']['Pid']}/oom_score_adj").write_text("1000")
    assert allocate(4200) != 0, "the container got more than 4 GiB"
    first_start_time = container.description["State"]["StartedAt"]
    until("the engine restarts the member", lambda: container.current_state()["StartedAt"] != first_start_time)
    until("the member votes", lambda: serves(victim(deployment), "/ready/voting"))
    # The other scenarios fail on a container that has been restarted.
    deployment.recreate(deployment.victim)
    await_agreement(deployment)


def a_second_founding_is_refused(deployment: Deployment) -> None:
    keys = validator_keys(deployment)
    require_refusal(f"./found.sh {deployment.platform} --ordering pbft", "already founded")
    shutil.rmtree(KEY_ARCHIVES)
    if deployment.platform == "kubernetes":
        require_refusal("./found.sh kubernetes --ordering pbft", "already founded")
        run("kubectl delete secret synod-keys")
    require_refusal(deployment.founding_command(), "needs an empty volume")
    run(f"./copy-keys.sh {deployment.platform}")
    deployment.apply()
    assert validator_keys(deployment) == keys


def rolling_upgrade_under_load(deployment: Deployment) -> None:
    def require_three_members() -> None:
        started = [node.name for node in deployment.all_nodes() if serves(node, "/ready/started")]
        shortfalls.append(len(started) < 3)
        # A sample takes time, so a single one can miss both a returning member and the next one.
        assert shortfalls[-2:] != [True, True], f"only {started} were running"

    shortfalls: list[bool] = []
    deployment.set_image_tag("next")
    with payments(deployment), repeating(require_three_members, 0.2):
        deployment.follow("Upgrade")
    assert all(container.image.endswith(":next") for container in deployment.runtime.containers.values())


def a_moved_member_votes_again(deployment: Deployment) -> None:
    old_address = victim(deployment).host.address
    with payments(deployment):
        deployment.move(deployment.victim)
    assert victim(deployment).host.address != old_address


def a_drain_never_puts_two_members_on_one_machine(deployment: Committee) -> None:
    cluster = deployment.runtime
    (spare,) = set(cluster.machines) - occupied_machines(cluster)
    drained = cluster.containers[deployment.victim].machine
    run(f"kubectl cordon {spare}")
    deployment.follow("Move a pod", MACHINE=drained)
    until("the member waits for a machine", lambda: cluster.is_unschedulable(deployment.victim))
    second_drain = documented(deployment.page, "Move a pod", MACHINE=f"{cluster.containers['synod-0'].machine} --timeout 15s")
    require_refusal(second_drain, "disruption budget")

    run(f"kubectl uncordon {' '.join(cluster.machines)}")
    await_agreement(deployment)
    assert len(occupied_machines(cluster)) == 4


def a_member_on_a_dead_machine_votes_again(deployment: Committee) -> None:
    machine = deployment.runtime.containers[deployment.victim].machine
    deployment.runtime.machines.pop(machine).cut_power()
    deployment.follow("Replace a dead machine", MACHINE=machine)
    deployment.await_containers()
    await_agreement(deployment)


def a_member_without_peers_stays_alive(deployment: Deployment) -> None:
    deployment.stop_peers()
    until("the last member is unready", lambda: not deployment.runtime.is_ready(deployment.victim))
    require_alive(deployment)
    require_no_restart(deployment, deployment.victim)


def a_volume_is_lost_while_all_peers_are_down(deployment: Deployment) -> None:
    keys = validator_keys(deployment)
    add_journal_to_key_archive(deployment)
    deployment.follow("Replace a lost volume")
    deployment.apply()
    require_no_vote(deployment)
    require_refusal(deployment.founding_command(), "empty volume" if isinstance(deployment, Member) else "already founded")
    assert validator_keys(deployment) == keys


def the_member_stays_unready_when_its_peers_return(deployment: Deployment) -> None:
    deployment.recreate(deployment.victim)
    deployment.start_peers()
    until("the member follows the chain", lambda: serves(victim(deployment), "/ready"))
    require_no_vote(deployment)
    for name in deployment.peers():
        require_no_restart(deployment, name)
    if isinstance(cluster := deployment.runtime, Cluster):
        assert not any(map(cluster.evict, deployment.peers())), "the disruption budget allowed an eviction"
        assert victim(deployment).host.address not in dict(cluster.endpoints("synod-rpc", "rpc"))


def the_member_votes_after_the_rejoin(deployment: Deployment) -> None:
    doctor = "kubectl exec synod-0 -- synod doctor" if isinstance(deployment, Member) else "synod doctor"
    until("the doctor reports the lost journal", lambda: "vote journal" in attempt(f"{doctor} 2>&1").stdout)
    deployment.rejoin()
    await_agreement(deployment)
    # With one peer cut off, payments become final only if the member votes.
    peer = max((node for node in deployment.all_nodes() if node.name != deployment.victim), key=lambda node: node.name)
    peer.host.drop("tcp dport != { 8545, 9100 }")
    run(f"synod wallet send --from alice --to 0x{'55' * 20} 3 --rpc http://{victim(deployment).host.address}:8545")
    peer.host.end_outage()
    await_agreement(deployment)


def each_backup_adds_the_new_blocks(deployment: Deployment) -> None:
    command = documented(f"{deployment.platform}.md", "Back up")
    run(command)
    (first_archive,) = BACKUP.glob("*.synod")
    content = first_archive.read_bytes()
    pay(deployment, 5)
    run(command)
    assert len(list(BACKUP.glob("*.synod"))) == 2
    assert first_archive.read_bytes() == content
    # A run without new blocks succeeds, too.
    run(command)
    first_archive.unlink()
    run(command)
    assert list(BACKUP.glob("blocks-1-to-*.synod")), "the deleted blocks were not exported again"
    assert {entry.name for entry in volume_entries(deployment)} == {"node"}
    require_refusal(f"./backup.sh {deployment.platform} synod-9", "not a member")


def a_new_network_is_founded_after_all_volumes_are_lost(deployment: Deployment) -> None:
    node = Rpc("127.0.0.1")
    pay(deployment, 7)
    run(documented(deployment.page, "Back up"))
    backed_up = [node.call("synod_account", address, "settled") for address in (PAYEE, deployment.owner)]
    pay(deployment, 11)
    old_status = node.status()
    old_keys = member_keys(deployment)

    deployment.lose_all_volumes()
    require_no_vote(deployment)
    require_refusal(deployment.founding_command(), "already founded")
    run(documented("volumes.md", "All volumes are lost"))
    deployment.follow("Found a new network from a backup")
    await_agreement(deployment)

    status = node.status()
    assert status["chain_id"] != old_status["chain_id"]
    assert member_keys(deployment).isdisjoint(old_keys), "an old key got a new vote journal"
    for address, account in zip((PAYEE, deployment.owner), backed_up, strict=True):
        inherited = node.call("synod_account", address, "settled")
        assert (inherited["balance"], inherited["nonce"]) == (account["balance"], account["nonce"])
    accept_new_network()
    pay(deployment, 13)


def the_old_backup_is_kept_apart(deployment: Deployment) -> None:
    shutil.copytree(DEPLOYMENT / "old-network/backup", BACKUP)
    require_refusal(documented(deployment.page, "Back up"), "another network")
    shutil.rmtree(BACKUP)
    deployment.follow("Back up")


def a_key_archive_is_restored_without_its_secret(deployment: Committee) -> None:
    keys = validator_keys(deployment)
    run("kubectl delete secret synod-keys")
    deployment.follow("Replace a lost volume")
    deployment.await_containers()
    run(documented("volumes.md", "Restore keys without the Secret"))
    until("the member follows the chain", lambda: serves(victim(deployment), "/ready"))
    assert not (victim(deployment).data_volume() / "node/votes").exists()
    assert validator_keys(deployment) == keys


def an_old_deployment_keeps_its_volumes(deployment: Compose) -> None:
    run("./project.sh erase --all && docker compose down")
    install_old_files()
    deployment.found()
    accept_new_network()
    pay(deployment, 17)
    genesis_hash = Rpc("127.0.0.1").status()["genesis_hash"]
    containers = list(deployment.runtime.containers.values())

    install_current_files()
    for command in ("docker compose up --detach", "docker compose down --volumes", "./restart.sh compose", "./backup.sh compose"):
        require_refusal(command, "./project.sh keep synod")
    require_refusal("./project.sh new", "already runs the project synod.")
    require_refusal("./project.sh keep mistyped", "has no volumes")
    for container in containers:
        container.require_running()

    deployment.follow("Take the files of a new release")
    deployment.follow("Upgrade")
    run("docker compose down --volumes")
    run("mv ~/synod-deploy ~/moved && cd ~/moved && ./project.sh keep synod && mv ~/moved ~/synod-deploy")
    require_refusal("./restart.sh compose", "copied or moved")
    deployment.follow("Take the files of a new release")
    deployment.follow("Start")
    pay(deployment, 19)
    assert Rpc("127.0.0.1").status()["genesis_hash"] == genesis_hash


def an_old_deployment_on_one_machine_is_upgraded(deployment: Committee) -> None:
    cluster = deployment.runtime
    other_machines = " ".join(list(cluster.machines)[1:])
    run(f"kubectl delete namespace synod && kubectl cordon {other_machines}")
    install_old_files()
    run("kubectl create namespace synod && kubectl create secret generic synod-password --from-file secrets/password")
    # Four full reservations do not fit on a machine with two cores.
    run("sed -i 's/cpu: 500m/cpu: 100m/; /requests:/,/limits:/s/4Gi/512Mi/' kubernetes/base/statefulset.yaml")
    deployment.apply()
    deployment.found()
    accept_new_network()
    keys = validator_keys(deployment)

    install_current_files()
    require_refusal(f"export SYNOD_WAIT_SECONDS=20\n{documented(deployment.page, 'Upgrade')}", "does not vote after its restart")
    assert cluster.is_unschedulable("synod-0")
    pay(deployment, 17)

    deployment.follow("Try it on one machine")
    run("kubectl delete pod synod-0 && ./restart.sh kubernetes")
    await_agreement(deployment)
    assert len(occupied_machines(cluster)) == 1

    run(f"kubectl uncordon {other_machines}")
    deployment.follow("Upgrade")
    await_agreement(deployment)
    assert len(occupied_machines(cluster)) == 4
    assert validator_keys(deployment) == keys
    pay(deployment, 19)


ALL = (Compose, Committee, Member)
SCENARIOS: list[tuple[Callable[[Any], None], tuple[type[Deployment], ...]]] = [
    (the_image_runs_a_test_network, (Compose,)),
    (a_failed_founding_changes_nothing, ALL),
    (first_start, ALL),
    (ports_are_published_only_on_loopback, (Compose,)),
    (a_forwarded_port_reaches_the_members, (Committee,)),
    (temporary_files_end_with_the_pod, (Committee,)),
    (a_copy_cannot_delete_the_chain, (Compose,)),
    (a_member_is_killed_at_its_memory_limit_and_votes_again, (Compose,)),
    (a_second_founding_is_refused, ALL),
    (rolling_upgrade_under_load, ALL),
    (a_moved_member_votes_again, ALL),
    (a_drain_never_puts_two_members_on_one_machine, (Committee,)),
    (a_member_on_a_dead_machine_votes_again, (Committee,)),
    (a_member_without_peers_stays_alive, ALL),
    (a_volume_is_lost_while_all_peers_are_down, ALL),
    (the_member_stays_unready_when_its_peers_return, ALL),
    (the_member_votes_after_the_rejoin, ALL),
    (each_backup_adds_the_new_blocks, ALL),
    (a_new_network_is_founded_after_all_volumes_are_lost, (Compose, Committee)),
    (the_old_backup_is_kept_apart, (Compose, Committee)),
    (a_key_archive_is_restored_without_its_secret, (Committee,)),
    (an_old_deployment_keeps_its_volumes, (Compose,)),
    (an_old_deployment_on_one_machine_is_upgraded, (Committee,)),
]


def scenarios_of(deployment: Deployment) -> list[Callable[[Any], None]]:
    return [scenario for scenario, kinds in SCENARIOS if type(deployment) in kinds]


def install_old_files() -> None:
    """Replaces the deployment with a new one from release 0.9.0. Only the password and the wallet stay."""
    releases = (REPOSITORY / "testnet/released/releases.txt").read_text().splitlines()
    (commit,) = [line.split()[-1] for line in releases if line.startswith("0.9.0 ")]
    archive = DEPLOYMENT.with_name("old-files.tar")
    export = ["git", "archive", "--output", str(archive), f"{commit}:cli/release/deploy"]
    if subprocess.call(export, cwd=REPOSITORY) != 0:
        skip("the upgrade of an old deployment needs a clone with the commit of release 0.9.0")

    previous = DEPLOYMENT.rename(DEPLOYMENT.with_name("previous"))
    (DEPLOYMENT / "secrets").mkdir(parents=True)
    run(f"tar -xf {archive} && cp {previous}/secrets/password secrets && cp -R {previous}/home .")


def install_current_files() -> None:
    run(f"cp -R {REPOSITORY}/cli/release/deploy/. .")


def accept_new_network() -> None:
    until("the published RPC port responds", Rpc("127.0.0.1").status)
    run(f"synod wallet network --accept {Rpc('127.0.0.1').status()['genesis_hash']}")


def pay(deployment: Deployment, amount: int) -> None:
    """Returns when the payment is final on all nodes."""
    run(f"synod wallet send --from alice --to {PAYEE} {amount}")
    height = settled_height(Rpc("127.0.0.1"))
    nodes = [Rpc(node.host.address) for node in deployment.all_nodes()]
    until("the payment is final on all nodes", lambda: min(map(settled_height, nodes)) >= height)


def settled_height(node: Rpc) -> int:
    return int(node.call("synod_block", "settled")["height"])


@contextmanager
def payments(deployment: Deployment) -> Iterator[None]:
    """Pays through the published RPC port. Afterwards, every acknowledged payment must be final on every node."""
    client = Client(Rpc("127.0.0.1", deployment.rpc_host_name))
    run(f"synod wallet send --from alice --to {client.address} 1000")
    with repeating(client.pay, 0.2):
        until("payments are accepted", lambda: client.acknowledged_count >= 5)
        yield
        count = client.acknowledged_count
        until("payments are accepted again", lambda: client.acknowledged_count >= count + 5)
        await_agreement(deployment)
    nodes = [Rpc(node.host.address) for node in deployment.all_nodes()]
    count = client.acknowledged_count
    until("all payments are final", lambda: all(client.executed_count(node, "settled") >= count for node in nodes))
    print(f"  {count} payments are final on all nodes")


def await_agreement(deployment: Deployment) -> None:
    until("all members are ready", lambda: all(map(deployment.runtime.is_ready, deployment.members)))
    until("all members vote", lambda: all(serves(node, "/ready/voting") for node in deployment.all_nodes()))
    until("the published RPC port responds", Rpc("127.0.0.1").status)
    nodes = [Rpc(node.host.address) for node in deployment.all_nodes()]
    height = min(map(settled_height, nodes))
    assert len({node.call("synod_block", height)["hash"] for node in nodes}) == 1, f"fork at height {height}"
    assert not any(node.call("synod_evidence") for node in nodes), "a member contradicted its votes"


def require_no_vote(deployment: Deployment) -> None:
    until("the member has started", lambda: serves(victim(deployment), "/ready/started"))
    end = time.monotonic() + OBSERVATION_SECONDS
    while time.monotonic() < end:
        assert not (victim(deployment).data_volume() / "node/votes").exists(), "startup gave the member a vote journal"
        assert not deployment.runtime.is_ready(deployment.victim), "a member without a vote journal is ready"
        time.sleep(2)
    require_alive(deployment)


def require_alive(deployment: Deployment) -> None:
    victim(deployment).require_running()
    # A failing liveness probe would restart the container only after a minute.
    for path in ("/ready/started", "/health"):
        assert serves(victim(deployment), path), f"{path} fails on a member that does not vote"


def require_no_restart(deployment: Deployment, name: str) -> None:
    container = deployment.runtime.containers[name]
    require_refusal(f"SYNOD_WAIT_SECONDS=1 ./restart.sh {deployment.platform} {name}", "may not stop")
    container.require_running()


def add_journal_to_key_archive(deployment: Deployment) -> None:
    """Imitates an operator who packs votes/ by mistake. The restore must ignore it."""
    path = KEY_ARCHIVES / f"{deployment.victim}.tar.gz"
    with tarfile.open(path) as archive:
        names = archive.getnames()
    with tarfile.open(path, "w:gz") as archive:
        for name in [*names, "votes"]:
            archive.add(victim(deployment).data_volume() / "node" / name, name, filter=without_large_files)
    run(f"bash -ec '. platforms/{deployment.platform}.sh; publish_keys'")


def without_large_files(file: tarfile.TarInfo) -> tarfile.TarInfo | None:
    """Keeps an archive within the size limit of a Secret."""
    return file if file.size < 100_000 else None


def occupied_machines(cluster: Cluster) -> set[str]:
    return {container.machine for container in cluster.containers.values()}


def victim(deployment: Deployment) -> AnyContainer:
    return deployment.runtime.containers[deployment.victim]


def serves(node: AnyNode, path: str) -> bool:
    return responds_with_success((node.host.address, WEB_PORT), path, timeout_seconds=5)


def volume_entries(deployment: Deployment) -> list[Path]:
    volumes = map(deployment.runtime.data_volume, deployment.members)
    return [entry for volume in volumes for entry in volume.iterdir() if entry.name not in ("lost+found", "tmp")]


def member_keys(deployment: Deployment) -> set[str]:
    """Returns the public keys that the genesis lists."""
    genesis = json.loads((victim(deployment).data_volume() / "node/genesis.json").read_text())
    return {member["key"] for member in genesis["members"]}


def validator_keys(deployment: Deployment) -> list[bytes]:
    return [(deployment.runtime.data_volume(name) / "node/validator.key").read_bytes() for name in deployment.members]
