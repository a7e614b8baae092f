"""Measures how long the leader of a default test network can delay a payment that it censors.

The leader runs the `censor` attack while blocks keep coming, and the victim submits a payment to an honest member.
Heavy blocks pause the members' censorship timers, so only the limit on a leader's turn is certain to end the wait.
Under load, the member sends the payment only to the leader at first, and must gossip it in time.
"""

import argparse
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from itertools import takewhile
from pathlib import Path

from host import run
from load import GWEI, RECIPIENT, Client, repeating
from network import use_home
from node import RESPONSE_SECONDS, RPC_PORT, SYNOD, Node, NoResult
from oracle import RECOVERY_SECONDS, Violation

# `suspicion_deadline` in consensus/core/src/views/timers.rs: four timeouts of 0.4 s, which a leader can stretch to 0.8 s.
SUSPICION_SECONDS = 4 * 0.8
# `max_transaction_wait_deadline` in the same file.
TURN_SECONDS = 30
# `HOLD` and `LOAD` in node/src/driver/intake/direct.rs.
HOLD_SECONDS = 1.5
DIRECT_SENDING_RATE = 512
# The allowances on a saturated machine: for gossip, and for the leader change and the blocks ahead of the payment.
GOSSIP_SECONDS = 2
TAKEOVER_SECONDS = 3
# The allowance for a member to republish its status. It is far shorter than a leader's turn, which would end anyway.
STATUS_SECONDS = 1

# Blocks pause the timers if they take at least a quarter of the timeout, which is 0.1 s.
HEAVY_BLOCK_SECONDS = 0.2
# Init code that multiplies a curve point until its gas runs out. That is slow enough to leave the base fee low.
BURNER = bytes.fromhex("6001 5f 52 6002 6020 52 5f19 6040 52 5b 5f 5f 6060 5f 6007 5a fa 50 600e 56")
MEMBER_COUNT = 4
TRANSFER_GAS = 21_000
LOAD_SENDERS = 4
LOAD_BATCH = 100
WARM_UP_SECONDS = 2


class Member(Node):
    """A node of the test network, which `synod testnet` runs on the loopback interface."""

    def __init__(self, index: int) -> None:
        self.index = index
        self.name = f"node{index}"

    def connect(self, port: int) -> socket.socket:
        return socket.create_connection(("127.0.0.1", port + self.index), RESPONSE_SECONDS)

    def nonce(self, address: str, block: str = "latest") -> int:
        return int(self.call("eth_getTransactionCount", address, block), 16)

    def leader_index(self) -> int:
        return int(self.status()["facts"]["primary"])


class Sender(Client):
    """A funded account that submits its transactions to one member."""

    def __init__(self, node: Member) -> None:
        super().__init__(node)
        status = node.status()
        self.chain_id = status["chain_id"]
        self.genesis_hash = bytes.fromhex(status["genesis_hash"][2:])
        funding = {"from": node.call("eth_accounts")[0], "to": self.address, "value": hex(10_000 * GWEI * GWEI)}
        transaction = node.call("eth_sendTransaction", funding)
        await_event("an account was funded", lambda: node.call("eth_getTransactionReceipt", transaction))

    def transfer(self, count: int = 1) -> int:
        """Returns the number of accepted transfers. The next call repeats those that a busy member has rejected."""
        nonces = range(self.acknowledged_count, self.acknowledged_count + count)
        calls = [{"jsonrpc": "2.0", "id": n, "method": "synod_submit", "params": [self.sign(n)]} for n in nonces]
        responses = sorted(json.loads(self.node.request(RPC_PORT, "/", json.dumps(calls))), key=lambda one: one["id"])
        accepted_count = len(list(takewhile(lambda response: "result" in response, responses)))
        self.acknowledged_count += accepted_count
        return accepted_count

    def burn(self, gas: int) -> None:
        """Keeps one call pending while another is executed."""
        if self.acknowledged_count - self.node.nonce(self.address) < 2:
            self.node.call("synod_submit", self.sign(self.acknowledged_count, gas, BURNER))
            self.acknowledged_count += 1

    def sign(self, nonce: int, gas: int = TRANSFER_GAS, init_code: bytes = b"", valid_until: int | None = None) -> str:
        fields = {
            "chain_id": self.chain_id.to_bytes(8, "big"),
            "sender": self.public_key,
            "nonce": nonce.to_bytes(8, "big"),
            "max_fee": (1000 * GWEI).to_bytes(16, "big"),
            "max_tip": GWEI.to_bytes(16, "big"),
            "gas_limit": gas.to_bytes(8, "big"),
            "to": b"\0" if init_code else b"\1" + RECIPIENT,
            "value": (1).to_bytes(32, "big"),
            "data": len(init_code).to_bytes(8, "big") + init_code,
            "access_list": bytes(8),
            "valid_until": b"\0" if valid_until is None else b"\1" + valid_until.to_bytes(8, "big"),
        }
        transaction = b"".join(fields.values())
        signature = self.key.sign(b"synod/transaction/v1" + self.genesis_hash + transaction)
        native_kind = bytes(4)
        return "0x" + (native_kind + transaction + signature).hex()


class TooSlow(Exception):
    """This machine cannot create the conditions of the test."""


def main() -> int:
    options = parse_options()
    if options.only_check_arguments:
        return 0
    if os.getpid() != 1:
        sys.exit("run censorship.sh, which creates the test's namespaces")
    # Process 1 would otherwise ignore SIGTERM, which a timeout sends.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    run("ip link set lo up")
    use_home(Path.cwd())
    try:
        censor(options)
    except TooSlow as reason:
        print(f"skipped: {reason}")
        return 77
    except (Violation, NoResult) as problem:
        print(f"✗ {options.ordering}: {problem}")
        return 1
    return 0


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="censorship.sh",
        description=__doc__,
        epilog="example: censorship.sh --heavy --load",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--ordering", choices=["pbft", "bpcon"], default="pbft", help="default: pbft")
    parser.add_argument("--heavy", action="store_true", help="keep the blocks slow to execute")
    parser.add_argument("--load", action="store_true", help="flood the victim's member with transfers; needs a release build")
    parser.add_argument("--only-check-arguments", action="store_true", help=argparse.SUPPRESS)
    return parser.parse_args()


def censor(options: argparse.Namespace) -> None:
    synod("testnet", "up", "--ordering", options.ordering)
    members = [Member(index) for index in range(MEMBER_COUNT)]
    leader = members.pop(members[0].leader_index())
    entry, witness, _ = members
    filler = Sender(leader)
    victim = Sender(entry)
    flooders = [Sender(entry) for _ in range(LOAD_SENDERS if options.load else 0)]
    gas = heavy_gas(leader) if options.heavy else 0

    synod("testnet", "attack", leader.name, "censor")
    choose_victim(victim, leader)
    with ExitStack() as load:
        filler.transfer()
        load.enter_context(repeating((lambda: filler.burn(gas)) if options.heavy else filler.transfer, 0.05))
        for flooder in flooders:
            load.enter_context(repeating(lambda flooder=flooder: flooder.transfer(LOAD_BATCH), 0.2))
        time.sleep(WARM_UP_SECONDS)
        if entry.leader_index() != leader.index:
            raise TooSlow("the leader was replaced before the payment")

        fillers_before = filler.acknowledged_count
        transfers_before = sum(flooder.acknowledged_count for flooder in flooders)
        submitted = time.monotonic()
        accepted = await_event("the payment was accepted", victim.transfer)
        gossiped = await_event("the payment was gossiped", lambda: witness.nonce(victim.address, "pending")) - accepted
        delay = await_event("the payment was executed", lambda: entry.nonce(victim.address)) - submitted
        filler_count = filler.acknowledged_count - fillers_before
        rate = (sum(flooder.acknowledged_count for flooder in flooders) - transfers_before) / delay
        # A member republishes its status shortly after a change, so the payment can be visible before the new leader.
        try:
            await_event("the leader was replaced", lambda: entry.leader_index() != leader.index, STATUS_SECONDS)
        except Violation as timeout:
            raise Violation("the leader did not censor the payment") from timeout

    print(f"  accepted after {accepted - submitted:.2f} s, and gossiped {gossiped:.2f} s later")
    if options.heavy:
        print(f"  {filler_count} calls of {gas:,} gas")
    if options.load:
        print(f"  {rate:.0f} transfers per second")
    check(options, gossiped, delay)
    if options.load and rate < DIRECT_SENDING_RATE:
        raise TooSlow(f"direct sending needs {DIRECT_SENDING_RATE} transfers per second")
    print(f"✓ {options.ordering}")


def heavy_gas(member: Member) -> int:
    """Returns the gas that BURNER spends in HEAVY_BLOCK_SECONDS while all members share this machine."""
    sample_gas = 1_000_000
    durations = []
    for _ in range(3):
        begun = time.monotonic()
        try:
            member.call("eth_call", {"data": "0x" + BURNER.hex(), "gas": hex(sample_gas)}, "latest")
        except NoResult as error:
            if "out of gas" not in str(error):
                raise
        durations.append(time.monotonic() - begun)
    cores_per_member = min(1, len(os.sched_getaffinity(0)) / MEMBER_COUNT)
    return round(sample_gas * HEAVY_BLOCK_SECONDS * cores_per_member / min(durations))


def choose_victim(victim: Sender, leader: Member) -> None:
    """Shows the leader the first sender that it sees, in a payment that expires with the next block and so starts no timer."""
    leader.call("synod_submit", victim.sign(0, valid_until=leader.status()["head"]["height"] + 1))
    logs = Path(os.environ["SYNOD_HOME"], "testnet", leader.name, "logs")
    await_event("the leader chose its victim", lambda: any("censors a sender" in log.read_text() for log in logs.iterdir()))


def check(options: argparse.Namespace, gossiped: float, delay: float) -> None:
    hold = HOLD_SECONDS if options.load else 0
    bound = hold + GOSSIP_SECONDS + (TURN_SECONDS if options.heavy else SUSPICION_SECONDS) + TAKEOVER_SECONDS
    print(f"  executed after {delay:.2f} s, of {bound:.1f} s allowed")
    if gossiped > hold + GOSSIP_SECONDS:
        raise Violation(f"the other members did not get the payment within {hold + GOSSIP_SECONDS:.1f} s")
    if delay > bound:
        raise Violation("the leader delayed the payment for too long")


def await_event(event: str, has_happened: Callable[[], object], seconds: float = RECOVERY_SECONDS) -> float:
    """Returns the time at which `has_happened` is first true."""
    deadline = time.monotonic() + seconds
    while not has_happened():
        if time.monotonic() > deadline:
            raise Violation(f"waited {seconds} s in vain until {event}")
        time.sleep(0.02)
    return time.monotonic()


def synod(*words: str) -> None:
    subprocess.check_call([SYNOD, *words], stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    sys.exit(main())
