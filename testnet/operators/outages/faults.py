"""The faults. Each function breaks something, waits, heals it, and returns a description. None of them closes a socket."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from host import Host
from network import Network
from node import Node


@dataclass(frozen=True)
class Plan:
    network: Network
    victim: Node
    seconds: int
    random: Random

    def drop_incoming(self, condition: str = "") -> None:
        self.victim.host.drop(condition)

    def drop_outgoing(self, condition: str = "") -> None:
        for other in self.network.others(self.victim):
            other.host.drop(f"ip saddr {self.victim.host.address} {condition}")

    def wait_and_end_outage(self) -> None:
        time.sleep(self.seconds)
        for node in self.network.nodes:
            node.host.end_outage()


def outage(plan: Plan) -> str:
    plan.drop_incoming()
    plan.drop_outgoing()
    plan.wait_and_end_outage()
    return f"lost all packets for {plan.seconds} s"


def partition(plan: Plan) -> str:
    companion = plan.random.choice(plan.network.others(plan.victim))
    side = [plan.victim, companion]
    for node in plan.network.nodes:
        for other in plan.network.nodes:
            if (node in side) != (other in side):
                node.host.drop(f"ip saddr {other.host.address}")
    plan.wait_and_end_outage()
    return f"reached only {companion.name} for {plan.seconds} s"


def one_way(plan: Plan) -> str:
    direction, drop = plan.random.choice([("incoming", plan.drop_incoming), ("outgoing", plan.drop_outgoing)])
    drop()
    plan.wait_and_end_outage()
    return f"lost its {direction} packets for {plan.seconds} s"


def loss(plan: Plan) -> str:
    percent = plan.random.choice([5, 20, 40])
    condition = f"numgen random mod 100 < {percent}"
    plan.drop_incoming(condition)
    plan.drop_outgoing(condition)
    plan.wait_and_end_outage()
    return f"lost {percent} % of its packets for {plan.seconds} s"


def firewall(plan: Plan) -> str:
    """The existing connections never carry another packet. New connections work, so recovery is timed from the start."""
    is_everywhere = plan.random.random() < 0.5
    connections = {node: node.host.connections() for node in plan.network.nodes}
    for node, ends in connections.items():
        assert ends, f"the connections of {node.name} were not found"
        for local, remote in ends:
            address, port = remote.split(":")
            if is_everywhere or plan.victim.host.address in (node.host.address, address):
                node.host.drop(f"ip saddr {address} tcp sport {port} tcp dport {local.split(':')[1]}", table="forgotten")
    return "and all other nodes lost their connections" if is_everywhere else "lost its connections"


def throttle(plan: Plan) -> str:
    kilobits = plan.random.choice([128, 512, 2000])
    plan.victim.host.throttle(kilobits)
    time.sleep(plan.seconds)
    plan.victim.host.end_throttling()
    return f"had {kilobits} kbit/s for {plan.seconds} s"


def freeze(plan: Plan) -> str:
    with plan.victim.frozen():
        time.sleep(plan.seconds)
    return f"was frozen for {plan.seconds} s"


def lost_host(plan: Plan) -> str:
    """The node restarts on another host with its intact disk. The configurations keep its old address."""
    victim = plan.victim
    lost = victim.host
    lost.unplug()
    victim.kill()
    victim.host = Host()
    time.sleep(plan.seconds)
    lost.close()
    victim.start()
    return f"restarted on another host after {plan.seconds} s"


def address(plan: Plan) -> str:
    host = plan.victim.host
    host.use_address(host.spare_address)
    time.sleep(plan.seconds)
    host.use_address(host.address)
    return f"had another address for {plan.seconds} s"


def clock(plan: Plan) -> str:
    # Mined blocks from the future are invalid until their time comes, so a larger shift would outlast its healing.
    largest = 30 if plan.network.is_mined else 3600
    shift = plan.random.choice([-largest, -20, 20, largest])
    plan.victim.shift_clock(shift)
    time.sleep(plan.seconds)
    plan.victim.shift_clock(0)
    return f"had its clock at {shift:+} s for {plan.seconds} s"


FAULTS: dict[str, Callable[[Plan], str]] = {
    "outage": outage,
    "partition": partition,
    "one-way": one_way,
    "loss": loss,
    "firewall": firewall,
    "throttle": throttle,
    "freeze": freeze,
    "lost-host": lost_host,
    "address": address,
    "clock": clock,
}
