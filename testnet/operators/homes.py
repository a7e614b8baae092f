"""Homes behind their own NAT routers. homes.sh runs this in an empty network namespace, which stands for the internet."""

import json
import os
import subprocess
import sys
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

SYNOD = os.environ["SYNOD"]
MINER = "0x305498f8e08BC65DBacb4514475E01AFbE03f575"
FIREWALL = """
flush ruleset
table inet filter {
  chain miniupnpd {}
  chain prerouting_miniupnpd {}
  chain postrouting_miniupnpd {}
  chain input { type filter hook input priority 0; iifname "wan" drop; }
  chain forward {
    type filter hook forward priority 0; policy drop;
    iifname "lan" accept; ct state established,related accept; jump miniupnpd;
  }
  chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
  chain postrouting { type nat hook postrouting priority 100; jump postrouting_miniupnpd; oifname "wan" masquerade; }
}
"""


def until(what: str, holds: Callable[[], object], seconds: float = 60) -> None:
    began = time.monotonic()
    while not holds():
        assert time.monotonic() - began < seconds, f"not within {seconds:.0f} s: {what}"
        time.sleep(0.5)
    print(f"✓ {what} ({time.monotonic() - began:.0f} s)", flush=True)


class Namespace:
    """A machine with a network of its own."""

    def __init__(self, name: str) -> None:
        self.name = name
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        assert holder.stdout and holder.stdout.readline()
        self.pid = holder.pid
        self.prefix = ["nsenter", "--target", str(self.pid), "--net", "env", f"SYNOD_HOME={Path(name).absolute()}"]
        self.run("ip link set lo up")

    def run(self, line: str, stdin: str = "") -> str:
        return subprocess.check_output(self.prefix + line.split(), input=stdin, text=True)

    def spawn(self, *words: str) -> subprocess.Popen[bytes]:
        with open(f"{self.name}.log", "a") as log:
            return subprocess.Popen([*self.prefix, *words], stdout=log, stderr=log)


class Router(Namespace):
    """A NAT router that offers one mapping protocol, or none."""

    def __init__(self, name: str, address: str, protocol: str | None) -> None:
        super().__init__(name)
        self.protocol = protocol
        self.daemon: subprocess.Popen[bytes] | None = None
        subprocess.check_call(f"ip link add {name} type veth peer name wan netns {self.pid}".split())
        subprocess.check_call(f"ip link set {name} master internet up".split())
        self.run("ip link add lan up type bridge")
        self.run("ip address add 192.168.1.1/24 dev lan")
        self.run("ip link set wan up")
        self.run("tee /proc/sys/net/ipv4/ip_forward", "1")
        self.restart(address)

    def restart(self, address: str) -> None:
        """Forgets all mappings and connections, and comes up with this public address."""
        if self.daemon:
            self.daemon.terminate()
            self.daemon.wait()
        self.run("ip address flush dev wan")
        self.run(f"ip address add {address}/24 dev wan")
        self.run("nft -f -", FIREWALL)
        # The kernel still tracks the connections that were forwarded from the old address.
        self.run("nft -f -", f"insert rule inet filter forward ct status dnat ct original ip daddr != {address} drop")
        if self.protocol is None:
            return
        if self.protocol == "PCP":
            # miniupnpd has one switch for NAT-PMP and PCP. A request's first byte is 0 under NAT-PMP.
            self.run("nft add rule inet filter input udp dport 5351 @th,64,8 0 drop")
        is_upnp = self.protocol == "UPnP"
        settings = [
            "ext_ifname=wan",
            "listening_ip=lan",
            f"enable_upnp={'yes' if is_upnp else 'no'}",
            f"enable_natpmp={'no' if is_upnp else 'yes'}",
            f"uuid={uuid.uuid4()}",
            "allow 1024-65535 192.168.1.0/24 1024-65535",
        ]
        Path(f"{self.name}.conf").write_text("\n".join(settings) + "\n")
        self.daemon = self.spawn("miniupnpd", "-d", "-f", f"{self.name}.conf", "-P", f"{self.name}.pid")

    def forwarded(self) -> list[str]:
        """The inner addresses of all mappings."""
        rules = self.run("nft list chain inet filter prerouting_miniupnpd")
        return sorted(line.split()[-1] for line in rules.splitlines() if "dnat" in line)


class Laptop(Namespace):
    """A machine behind a router. Its node's data directory is NAME/node."""

    def __init__(self, name: str, router: Router, host: int = 2) -> None:
        super().__init__(name)
        self.router = router
        self.config = f"--config {name}/node/node.toml"
        router.run(f"ip link add {name} type veth peer name eth0 netns {self.pid}")
        router.run(f"ip link set {name} master lan up")
        self.run(f"ip address add 192.168.1.{host}/24 dev eth0")
        self.run("ip link set eth0 up")
        self.run("ip route add default via 192.168.1.1")

    def synod(self, line: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.prefix, SYNOD, *line.split()], capture_output=True, text=True)

    def says(self, line: str, words: str) -> bool:
        done = self.synod(line)
        return words in done.stdout + done.stderr

    def status(self) -> dict[str, Any]:
        return json.loads(self.synod("chain status --json").stdout or "{}")

    def nat(self) -> dict[str, Any]:
        return self.status().get("reach", {}).get("nat") or {}

    def start(self, line: str) -> None:
        self.node = self.spawn(SYNOD, *line.split())
        until(f"{self.name} runs", self.status)

    def found(self, flags: str = "") -> None:
        self.synod(f"init {self.name}/node --spacing 2 --difficulty 100000 {flags}").check_returncode()
        self.start(f"node {self.config}")

    def mine(self) -> None:
        self.synod(f"mine --to {MINER} --blocks 2").check_returncode()

    def stop(self) -> None:
        self.node.terminate()
        assert self.node.wait() == 0
        until(f"{self.name} leaves no mapping behind", lambda: not self.router.forwarded(), 1)


def have_one_tip(*laptops: Laptop) -> bool:
    return len({laptop.status()["head"]["hash"] for laptop in laptops}) == 1


def three_homes() -> None:
    """The network outlives a new public address and its founder."""
    # miniupnpd maps nothing on the ranges that are reserved for documentation.
    ann = Laptop("ann", Router("ann-router", "44.128.0.1", "NAT-PMP"))
    bob = Laptop("bob", Router("bob-router", "44.128.0.2", "UPnP"))
    cat = Laptop("cat", Router("cat-router", "44.128.0.3", None))
    ann.found("--map-port")
    invitation = ann.synod(f"invite {ann.config}").stdout
    bob.start(f"join {invitation} bob/node --map-port")
    cat.start(f"join {invitation} cat/node --map-port")
    for miner in (ann, bob, cat):
        miner.mine()
        until(f"all have the blocks of {miner.name}", lambda: have_one_tip(ann, bob, cat))
    until("cat reaches bob", lambda: cat.says("chain peers", "44.128.0.2"))
    until("cat is told that its router maps nothing", lambda: cat.says("doctor", "could not be mapped"))
    assert ann.router.forwarded() == bob.router.forwarded() == ["192.168.1.2:30300"]

    deadline = time.monotonic() + 120
    bob.router.restart("44.128.0.77")
    bob.mine()
    cat.mine()
    until("bob invites to the new address", lambda: bob.says(f"invite {bob.config} --json", "44.128.0.77"))
    until("the new address has spread", lambda: cat.says("chain peers", "44.128.0.77"), deadline - time.monotonic())
    ann.stop()
    for miner in (bob, cat):
        miner.mine()
        until("bob and cat share one tip", lambda: have_one_tip(bob, cat), deadline - time.monotonic())
    bob.stop()
    cat.stop()


def suggested_flag() -> None:
    """Nothing is mapped by default, and the suggested flag works, here by PCP."""
    dan = Laptop("dan", Router("dan-router", "44.128.0.4", "PCP"))
    dan.found()
    assert dan.says("doctor", "--map-port") and dan.says(f"invite {dan.config}", "--map-port")
    assert not dan.router.forwarded()
    dan.stop()
    dan.start(f"node {dan.config} --map-port")
    assert dan.says(f"invite {dan.config} --json", "44.128.0.4") and dan.nat()["protocol"] == "PCP"
    dan.router.restart("44.128.0.44")
    until("dan follows the new address", lambda: dan.nat().get("address") == "44.128.0.44:30300")
    dan.stop()


def shared_router() -> None:
    """Two nodes behind one router get different public ports."""
    router = Router("eve-router", "44.128.0.5", "UPnP")
    laptops = [Laptop("eve", router, 2), Laptop("fay", router, 3)]
    for laptop in laptops:
        laptop.found("--map-port")
        until(f"{laptop.name} has a mapping", lambda: laptop.nat().get("state") == "mapped")
    assert len({laptop.nat()["address"] for laptop in laptops}) == 2
    laptops[0].node.terminate()
    laptops[0].node.wait()
    assert router.forwarded() == ["192.168.1.3:30300"]
    laptops[1].stop()


def carrier_grade_nat() -> None:
    """A router without a public address is recognised."""
    for name, address, protocol in [("gus", "100.64.0.6", "UPnP"), ("hal", "100.64.0.7", "NAT-PMP")]:
        laptop = Laptop(name, Router(f"{name}-router", address, protocol))
        laptop.found("--map-port")
        for line in (f"invite {laptop.config}", "doctor"):
            assert laptop.says(line, "IPv6 or a VPN"), laptop.synod(line)
        laptop.stop()


def main() -> None:
    links = json.loads(subprocess.check_output("ip -json link show up".split()))
    assert not any(links), "this must run in an empty network namespace: use homes.sh"
    subprocess.check_call("ip link add internet up type bridge".split())
    for name in [name for name in os.environ if name.startswith("SYNOD_")]:
        del os.environ[name]
    Path("password").write_text("a password for this test\n")
    os.environ["SYNOD_PASSWORD_FILE"] = str(Path("password").absolute())
    tests = {test.__name__: test for test in (three_homes, suggested_flag, shared_router, carrier_grade_nat)}
    try:
        for name in sys.argv[1:] or tests:
            print(f"== {tests[name].__doc__}", flush=True)
            tests[name]()
    except Exception:
        for log in [*Path().glob("*.log"), *Path().glob("*/node/logs/node.log")]:
            print(f"-- {log}", *log.read_text().splitlines()[-12:], sep="\n", file=sys.stderr)
        raise


if __name__ == "__main__":
    main()
