"""A host is a network namespace on the test's bridge, with its own address, firewall, bandwidth and delay."""

import ctypes
import itertools
import os
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

CLONE_NEWNET = 0x40000000
HOST_NUMBERS = itertools.count(1)


def run(line: str) -> None:
    subprocess.check_call(line.split())


def create_bridge() -> None:
    run("ip link add switch up type bridge")


class Host:
    def __init__(self, delay_ms: int = 0) -> None:
        number = next(HOST_NUMBERS)
        self.address = f"10.1.{number // 200}.{number % 200 + 1}"
        self.spare_address = f"10.2.{number // 200}.{number % 200 + 1}"
        self.port = f"port{number}"
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        assert self.holder.stdout and self.holder.stdout.readline()
        self.prefix = ["nsenter", "--target", str(self.holder.pid), "--net"]
        self.thread_inside = ThreadPoolExecutor(1, initializer=self._enter)
        self.delay_line: subprocess.Popen[bytes] | None = None
        if delay_ms:
            self.delay_line = subprocess.Popen(["./delay", self.port, "eth0", str(delay_ms)], stdout=subprocess.PIPE)
            assert self.delay_line.stdout and self.delay_line.stdout.readline()
            run(f"ip link set eth0 netns {self.holder.pid}")
        else:
            run(f"ip link add {self.port} type veth peer name eth0 netns {self.holder.pid}")
        run(f"ip link set {self.port} master switch up")
        self.run("ip link set lo up")
        self.run("ip link set eth0 up")
        self.use_address(self.address)

    def run(self, line: str, stdin: str = "") -> str:
        return subprocess.check_output([*self.prefix, *line.split()], input=stdin, text=True)

    def open_socket(self) -> socket.socket:
        """Returns a socket of this host. Clients use the host's loopback, which no fault affects."""
        return self.thread_inside.submit(socket.socket).result()

    def use_address(self, address: str) -> None:
        self.run("ip address flush dev eth0")
        self.run(f"ip address add {address}/8 dev eth0")

    def drop(self, condition: str = "", table: str = "outage") -> None:
        """Drops the arriving packets that meet an nftables condition. Their sender gets no error."""
        chain = f'type filter hook input priority 0; iifname "eth0" {condition} drop;'
        self.run("nft -f -", f"table ip {table} {{\n chain input {{ {chain} }}\n}}\n")

    def end_outage(self) -> None:
        self.run("nft -f -", "add table ip outage\ndelete table ip outage\n")

    def unplug(self) -> None:
        run(f"ip link set {self.port} nomaster")

    def throttle(self, kilobits: int) -> None:
        queue = f"root tbf rate {kilobits}kbit burst 4kb latency 400ms"
        self.run(f"tc qdisc add dev eth0 {queue}")
        run(f"tc qdisc add dev {self.port} {queue}")

    def end_throttling(self) -> None:
        self.run("tc qdisc delete dev eth0 root")
        run(f"tc qdisc delete dev {self.port} root")

    def connections(self) -> list[tuple[str, str]]:
        """Returns the local and the remote end of each connection to another host."""
        rows = [line.split() for line in self.run(f"ss -Htn state established src {self.address}").splitlines()]
        return [(row[2], row[3]) for row in rows]

    def close(self) -> None:
        self.thread_inside.shutdown()
        for process in (self.delay_line, self.holder):
            if process:
                process.kill()
                process.communicate()

    def _enter(self) -> None:
        with open(f"/proc/{self.holder.pid}/ns/net") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET) != 0:
                raise OSError(os.strerror(ctypes.get_errno()))
