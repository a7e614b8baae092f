"""A committee and a new node on slow links. slow_links.sh runs this in an empty network namespace.

Each test measures the useful bytes that the new node receives, as a share of what its link could have carried.
"""

import hashlib
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from homes import SYNOD, Namespace, until

SLOW_KBIT = 128
REQUIRED_SHARE = 0.5
# A returning member also receives the other members' votes and progress reports.
RETURNING_MEMBER_SHARE = 0.4
# Each payer sends 1,000 transfers, about as many as the mempool holds for one account.
PAYERS = [f"payer{number}" for number in range(int(os.environ.get("PAYERS", "4")))]
PAYMENTS = 1000 * len(PAYERS)
LISTED_ID_BYTES = 40
# The binary of the committee's members, for a test against another release.
MEMBER_SYNOD = os.environ.get("MEMBER_SYNOD", SYNOD)


class Machine(Namespace):
    """A machine on the common bridge. Its node's data directory is `folder`."""

    def __init__(self, name: str, host: int, folder: str, binary: str) -> None:
        super().__init__(name)
        self.address = f"10.0.0.{host}:30300"
        self.config = Path(folder, "node.toml")
        self.binary = binary
        self.node: subprocess.Popen[bytes] | None = None
        self.port = f"port{self.pid}"
        subprocess.check_call(f"ip link add {self.port} type veth peer name eth0 netns {self.pid}".split())
        subprocess.check_call(f"ip link set {self.port} master internet up".split())
        self.run(f"ip address add 10.0.0.{host}/24 dev eth0")
        self.run("ip link set eth0 up")

    def synod(self, line: str) -> str:
        return self.run(f"{self.binary} {line}")

    def call(self, method: str, *parameters: object) -> Any:
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters})
        curl = ["curl", "-s", "--noproxy", "*", "--json", request, "http://127.0.0.1:8545"]
        done = subprocess.run([*self.prefix, *curl], capture_output=True, text=True, check=False)
        return json.loads(done.stdout or "{}").get("result") or {}

    def height(self) -> int:
        return self.call("synod_status").get("head", {}).get("height", -1)

    def pending(self) -> dict[str, int]:
        return self.call("synod_status").get("mempool", {"transactions": 0})

    def set(self, section: str, key: str, value: str) -> None:
        text = re.sub(f"(?m)^{key} =.*$", "", self.config.read_text())
        header = f"\n[{section}]\n"
        if header not in text:
            text += header
        self.config.write_text(text.replace(header, f"{header}{key} = {value}\n"))

    def start(self) -> None:
        self.node = self.spawn(self.binary, "node", "--config", str(self.config))

    def stop(self) -> None:
        if self.node:
            self.node.terminate()
            self.node.wait()

    def limit_upload(self, kbit: int) -> None:
        self.run(f"tc qdisc replace dev eth0 root {token_bucket(kbit)}")

    def limit_download(self, kbit: int) -> None:
        subprocess.check_call(f"tc qdisc replace dev {self.port} root {token_bucket(kbit)}".split())


def succeeds(command: list[str]) -> bool:
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def token_bucket(kbit: int) -> str:
    return f"tbf rate {kbit}kbit burst 8k latency 400ms"


def addresses(count: int) -> list[str]:
    return ["0x" + hashlib.sha256(str(number).encode()).hexdigest()[:40] for number in range(count)]


class Network:
    """Four PBFT members or five of another ordering, so that three are a quorum, and a machine for a new node."""

    def __init__(self, accounts: int = 0, snapshot_every: int = 0, ordering: str = "pbft") -> None:
        names = ["ann", "bob", "cat", "dan"]
        if ordering != "pbft":
            names.append("fay")
        self.members = [Machine(name, host, f"net/{name}", MEMBER_SYNOD) for host, name in enumerate(names, 1)]
        self.first = self.members[0]
        self.joiner = Machine("eve", 9, "eve/node", SYNOD)
        for payer in PAYERS:
            self.first.synod(f"wallet new {payer} --json")
        Path("accounts").write_text("".join(f"{one}=10000\n" for one in PAYERS + addresses(accounts)))
        nodes = " ".join(f"--node {member.name}={member.address}" for member in self.members)
        self.first.synod(f"init net --ordering {ordering} --alloc-file accounts {nodes} --json")
        for member in self.members:
            member.set("committee", "heartbeat", '"1s"' if snapshot_every else '"0s"')
            member.set("sync", "snapshot_every", str(snapshot_every))
            member.start()
        until("the members run", lambda: all(member.call("synod_status").get("ready") for member in self.members))

    def invitation(self) -> str:
        return json.loads(self.first.synod(f"invite --config {self.first.config} --json"))["invitation"]

    def prepare_joiner(self) -> None:
        peers = [(member.address.split(":")[0], member.call("synod_status").get("peer_id")) for member in self.members]
        flags = " ".join(f"--peer /ip4/{host}/tcp/30300/p2p/{peer}" for host, peer in peers if peer)
        self.joiner.synod(f"init eve/node --genesis net/genesis.json {flags} --json")

    def slow_down_joiner(self) -> None:
        self.joiner.limit_download(SLOW_KBIT)
        self.joiner.limit_upload(SLOW_KBIT)

    def fill_mempool(self) -> None:
        """Stops two members, so that the payments stay pending."""
        for member in self.members[2:]:
            member.stop()
        Path("payments.csv").write_text("to,amount\n" + "".join(f"{one},1\n" for one in addresses(1000)))
        for payer in PAYERS:
            line = f"{MEMBER_SYNOD} wallet pay payments.csv --from {payer} --run load --yes --wait submitted --rpc 8545 --json"
            command = [*self.first.prefix, *line.split()]
            # On a busy machine the node may respond too late, and repeating the command resumes the run.
            until(f"{payer} has submitted", partial(succeeds, command), 120)
        until("the payments are pending", lambda: self.members[1].pending()["transactions"] == PAYMENTS)

    def make_large_blocks(self, running: int = 4) -> int:
        """Executes the payments on the first `running` members, and returns the total size of the blocks."""
        self.fill_mempool()
        for member in self.members[2:running]:
            member.start()
        until("the payments are executed", lambda: self.first.pending()["transactions"] == 0, 120)
        until("the members agree", lambda: len({member.height() for member in self.members[:running]}) == 1)
        blocks = [self.first.call("eth_getBlockByNumber", hex(at + 1), False) for at in range(self.first.height())]
        sizes = [int(block["size"], 16) for block in blocks]
        print(f"  {len(sizes)} blocks, the largest of {max(sizes)} bytes")
        return sum(sizes)

    def stop(self) -> None:
        for machine in [*self.members, self.joiner]:
            machine.stop()
            subprocess.check_call(f"ip link delete {machine.port}".split())


def transfer_seconds(size: int, kbit: int) -> float:
    return 8 * size / (1000 * kbit)


def measure(size: int, kbit: int, download: Callable[[], object], required_share: float = REQUIRED_SHARE) -> None:
    began = time.monotonic()
    download()
    seconds = time.monotonic() - began
    share = transfer_seconds(size, kbit) / seconds
    print(f"  {size} bytes in {seconds:.0f} s, which is {share:.0%} of {kbit} kbit/s", flush=True)
    assert share >= required_share


def measure_node(
    machine: Machine, size: int, kbit: int, is_done: Callable[[], bool], required_share: float = REQUIRED_SHARE
) -> None:
    machine.start()
    until("the node runs", lambda: machine.height() >= 0)
    measure(size, kbit, lambda: until("the download ends", is_done, 4 * transfer_seconds(size, kbit) + 30), required_share)


def genesis() -> Network:
    """A large genesis file arrives over a slow link."""
    network = Network(accounts=6000)
    invitation = network.invitation()
    network.slow_down_joiner()
    size = Path("net/genesis.json").stat().st_size
    measure(size, SLOW_KBIT, lambda: network.joiner.synod(f"init eve/node --invitation {invitation} --json"))
    return network


def blocks() -> Network:
    """Large blocks arrive over a slow link."""
    network = Network()
    size = network.make_large_blocks()
    height = network.first.height()
    network.prepare_joiner()
    network.slow_down_joiner()
    measure_node(network.joiner, size, SLOW_KBIT, lambda: network.joiner.height() >= height)
    return network


def returning_member() -> Network:
    """A member that has missed large blocks catches up over a slow link, under PBFT and under Zab."""
    return_under("pbft").stop()
    os.chdir("..")
    return return_under("zab")


def return_under(ordering: str) -> Network:
    print(f"  {ordering}")
    Path(ordering).mkdir()
    os.chdir(ordering)
    network = Network(ordering=ordering)
    size = network.make_large_blocks(running=3)
    height = network.first.height()
    member = network.members[3]
    member.limit_download(SLOW_KBIT)
    member.limit_upload(SLOW_KBIT)
    measure_node(member, size, SLOW_KBIT, lambda: member.height() >= height, RETURNING_MEMBER_SHARE)
    return network


def snapshot() -> Network:
    """A snapshot of two chunks arrives over a slow link, while the chain grows."""
    network = Network(accounts=20000, snapshot_every=10)
    until("there is a snapshot", lambda: all(one.call("synod_status").get("snapshot_height") for one in network.members))
    for member in network.members:
        member.stop()
        member.set("sync", "snapshot_every", "10000")
        member.set("committee", "heartbeat", '"10s"')
        member.start()
    until("the members run", lambda: all(member.call("synod_status").get("ready") for member in network.members))
    height = network.first.call("synod_status")["snapshot_height"]
    size = sum(file.stat().st_size for file in Path("net/ann/snapshots").glob(f"{height}.*"))
    network.prepare_joiner()
    network.joiner.set("sync", "snapshot_beyond", "5")
    network.joiner.set("storage", "keep", '"30 days"')
    network.slow_down_joiner()
    measure_node(network.joiner, size, SLOW_KBIT, lambda: any(Path("eve/node/snapshots").glob("*.manifest")))
    return network


def mempool() -> Network:
    """Pending transactions arrive over a slow link."""
    network = Network()
    network.fill_mempool()
    # The node cannot request a transaction before it has received its entry in a peer's list.
    size = network.first.pending()["bytes"] + PAYMENTS * LISTED_ID_BYTES
    network.prepare_joiner()
    network.slow_down_joiner()
    measure_node(network.joiner, size, SLOW_KBIT, lambda: network.joiner.pending()["transactions"] == PAYMENTS)
    return network


def trickling_peers() -> Network:
    """Three peers that send slowly do not hold up a faster peer."""
    network = Network()
    size = network.make_large_blocks()
    height = network.first.height()
    network.prepare_joiner()
    # Peers are tried in the order of their ids, so the fast peer gets a place in the middle.
    fast = sorted(network.members, key=lambda member: member.call("synod_status")["peer_id"])[2]
    for member in network.members:
        member.limit_upload(2 * SLOW_KBIT if member is fast else SLOW_KBIT // 4)
    measure_node(network.joiner, size, 2 * SLOW_KBIT, lambda: network.joiner.height() >= height)
    return network


def main() -> None:
    links = json.loads(subprocess.check_output(["ip", "-json", "link", "show", "up"]))
    assert not any(links), "this must run in an empty network namespace: use slow_links.sh"
    subprocess.check_call(["ip", "link", "add", "internet", "up", "type", "bridge"])
    for name in [name for name in os.environ if name.startswith("SYNOD_")]:
        del os.environ[name]
    root = Path.cwd()
    Path("password").write_text("a password for this test\n")
    os.environ["SYNOD_PASSWORD_FILE"] = str(root / "password")
    tests = {test.__name__: test for test in (genesis, blocks, returning_member, snapshot, mempool, trickling_peers)}
    for name in sys.argv[1:] or tests:
        print(f"== {tests[name].__doc__}", flush=True)
        (root / name).mkdir()
        os.chdir(root / name)
        try:
            tests[name]().stop()
        except Exception:
            for log in [*Path().glob("dan.log"), *Path().glob("eve.log")]:
                print(f"-- {log}", *log.read_text().splitlines()[-30:], sep="\n", file=sys.stderr)
            raise


if __name__ == "__main__":
    main()
