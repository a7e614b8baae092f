"""The life of a deployment. Each scenario starts from the state that the previous one leaves."""

import json
import shutil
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
from deployments import AnyContainer, Committee, Compose, Deployment, Member
from images import run_test_network
from routing import Rpc, responds_with_success
from terminal import DEPLOYMENT, attempt, documented, require_refusal, run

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


def a_member_on_a_dead_machine_votes_again(deployment: Committee) -> None:
    pod = deployment.runtime.pods[deployment.victim]
    pod.power_lost.set()
    until("the machine is off", lambda: deployment.victim not in deployment.runtime.containers)
    deployment.follow("Replace a dead machine", MACHINE=pod.machine)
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
    run(f"synod wallet network --accept {status['genesis_hash']}")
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


ALL = (Compose, Committee, Member)
SCENARIOS: list[tuple[Callable[[Any], None], tuple[type[Deployment], ...]]] = [
    (the_image_runs_a_test_network, (Compose,)),
    (a_failed_founding_changes_nothing, ALL),
    (first_start, ALL),
    (ports_are_published_only_on_loopback, (Compose,)),
    (a_member_is_killed_at_its_memory_limit_and_votes_again, (Compose,)),
    (a_second_founding_is_refused, ALL),
    (rolling_upgrade_under_load, ALL),
    (a_moved_member_votes_again, ALL),
    (a_member_on_a_dead_machine_votes_again, (Committee,)),
    (a_member_without_peers_stays_alive, ALL),
    (a_volume_is_lost_while_all_peers_are_down, ALL),
    (the_member_stays_unready_when_its_peers_return, ALL),
    (the_member_votes_after_the_rejoin, ALL),
    (each_backup_adds_the_new_blocks, ALL),
    (a_new_network_is_founded_after_all_volumes_are_lost, (Compose, Committee)),
    (the_old_backup_is_kept_apart, (Compose, Committee)),
    (a_key_archive_is_restored_without_its_secret, (Committee,)),
]


def scenarios_of(deployment: Deployment) -> list[Callable[[Any], None]]:
    return [scenario for scenario, kinds in SCENARIOS if type(deployment) in kinds]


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
    if isinstance(deployment.runtime, Cluster):
        for probe in ("startupProbe", "livenessProbe"):
            assert deployment.runtime.pods[deployment.victim].passes(probe), f"{probe} fails on a member that does not vote"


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


def victim(deployment: Deployment) -> AnyContainer:
    return deployment.runtime.containers[deployment.victim]


def serves(node: AnyContainer, path: str) -> bool:
    return responds_with_success((node.host.address, WEB_PORT), path, timeout_seconds=5)


def volume_entries(deployment: Deployment) -> list[Path]:
    volumes = map(deployment.runtime.data_volume, deployment.members)
    return [entry for volume in volumes for entry in volume.iterdir() if entry.name != "lost+found"]


def member_keys(deployment: Deployment) -> set[str]:
    """Returns the public keys that the genesis lists."""
    genesis = json.loads((victim(deployment).data_volume() / "node/genesis.json").read_text())
    return {member["key"] for member in genesis["members"]}


def validator_keys(deployment: Deployment) -> list[bytes]:
    return [(deployment.runtime.data_volume(name) / "node/validator.key").read_bytes() for name in deployment.members]
