"""The clients and the miner that keep a network busy during its faults."""

import itertools
import struct
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from hashlib import sha256
from random import Random
from threading import Event

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from node import Node, NoResult

GWEI = 10**9
RECIPIENT = bytes([0x77] * 20)
# Some faults show only after a socket's send buffer has filled, so every transfer carries data.
BALLAST = bytes(10_000)


@contextmanager
def repeating(action: Callable[[], None], pause_seconds: float) -> Iterator[None]:
    """Repeats an action in the background, also while its node does not respond."""
    stop = Event()

    def repeat() -> None:
        while not stop.wait(pause_seconds):
            with suppress(NoResult):
                action()

    with ThreadPoolExecutor(1) as thread:
        repetition = thread.submit(repeat)
        try:
            yield
        finally:
            stop.set()
            repetition.result()


class Client:
    """Pays through one node. A transaction that the node has acknowledged is never submitted again."""

    def __init__(self, node: Node, data: bytes = BALLAST) -> None:
        self.node = node
        self.data = data
        self.key = Ed25519PrivateKey.generate()
        self.public_key = self.key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
        self.address = "0x" + sha256(b"synod/address/v1\0" + self.public_key).digest()[12:].hex()
        self.acknowledged_count = 0
        self.last_transaction = ""
        self.chain_id = 0
        self.genesis_hash = b""

    def pay(self) -> None:
        if not self.genesis_hash:
            status = self.node.status()
            self.chain_id = status["chain_id"]
            self.genesis_hash = bytes.fromhex(status["genesis_hash"][2:])
        transaction = self._sign(nonce=self.acknowledged_count)
        self.node.call("synod_submit", transaction)
        self.last_transaction = transaction
        self.acknowledged_count += 1

    def executed_count(self, node: Node, block: str) -> int:
        """Each nonce has only one transaction, so the account's nonce tells exactly which transactions have executed."""
        return int(node.call("synod_account", self.address, block)["nonce"])

    def _sign(self, nonce: int) -> str:
        fields = {
            "chain_id": self.chain_id.to_bytes(8, "big"),
            "sender": self.public_key,
            "nonce": nonce.to_bytes(8, "big"),
            "max_fee": (1000 * GWEI).to_bytes(16, "big"),
            "max_tip": GWEI.to_bytes(16, "big"),
            "gas_limit": (150_000).to_bytes(8, "big"),
            "to": b"\1" + RECIPIENT,
            "value": (1).to_bytes(32, "big"),
            "data": len(self.data).to_bytes(8, "big") + self.data,
            "access_list": bytes(8),
            "valid_until": b"\0",
        }
        transaction = b"".join(fields.values())
        signature = self.key.sign(b"synod/transaction/v1" + self.genesis_hash + transaction)
        native_kind = bytes(4)
        return "0x" + (native_kind + transaction + signature).hex()


def mine_block(nodes: Sequence[Node], random: Random) -> None:
    """Mines one easy block at a random node, so that a node that is cut off builds its own branch."""
    node = random.choice(nodes)
    template = node.call("synod_template", "0x" + RECIPIENT.hex())
    start, time, bits, _ = struct.unpack("<68sIII", bytes.fromhex(template["header"][2:]))
    for nonce in itertools.count():
        digest = sha256(sha256(struct.pack("<68sIII", start, time, bits, nonce)).digest()).digest()
        if int.from_bytes(digest, "little") <= int(template["target"], 16):
            node.call("synod_solve", template["template_id"], 0, time, nonce)
            return
