"""Holds every kind of subscription on one WebSocket, and reads the events."""

import json
import socket
import struct
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

from node import RPC_PORT, Node
from oracle import Violation

TOPICS = {
    "synod": ["blocks", "transactions", "logs", "settled"],
    "eth": ["newHeads", "logs", "newPendingTransactions"],
}
HANDSHAKE = (
    "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
)
TEXT = 1
PING = 9
PONG = 10


@contextmanager
def subscribed(node: Node) -> Iterator[None]:
    """Checks afterwards that the node has sent events, and has kept every subscription."""
    with node.connect(RPC_PORT) as connection, ThreadPoolExecutor(1) as thread:
        websocket = WebSocket(connection)
        subscriptions = []
        for prefix, topics in TOPICS.items():
            for topic in topics:
                websocket.send_call(f"{prefix}_subscribe", topic)
                subscriptions.append((prefix, websocket.read_result()))
        results = [thread.submit(websocket.read_result) for _ in subscriptions]
        try:
            yield
            for prefix, subscription in subscriptions:
                websocket.send_call(f"{prefix}_unsubscribe", subscription)
            if not all(result.result() for result in results) or not websocket.event_count:
                raise Violation(f"{node.name} has ended a subscription, or has sent no event")
        finally:
            connection.shutdown(socket.SHUT_RDWR)


class WebSocket:
    def __init__(self, connection: socket.socket) -> None:
        connection.settimeout(None)
        connection.sendall(HANDSHAKE.encode())
        self.connection = connection
        self.reader = connection.makefile("rb")
        self.event_count = 0
        while self.reader.readline().strip():
            pass

    def send_call(self, method: str, parameter: object) -> None:
        self._send(TEXT, json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": [parameter]}).encode())

    def read_result(self) -> Any:
        while True:
            kind, payload = self._receive()
            if kind == PING:
                self._send(PONG, payload)
            if kind != TEXT:
                continue
            message = json.loads(payload)
            if "error" in message:
                raise Violation(f"a subscription failed: {message['error']}")
            if "id" in message:
                return message["result"]
            self.event_count += 1

    def _send(self, kind: int, payload: bytes) -> None:
        """Sends a final frame whose mask is zero."""
        header = struct.pack(">BB", 0x80 | kind, 0x80 | len(payload))
        if len(payload) > 125:
            header = struct.pack(">BBH", 0x80 | kind, 0x80 | 126, len(payload))
        self.connection.sendall(header + bytes(4) + payload)

    def _receive(self) -> tuple[int, bytes]:
        header = self.reader.read(2)
        if len(header) < 2:
            raise Violation("the node closed a WebSocket")
        length = header[1]
        if length > 125:
            length = int.from_bytes(self.reader.read(2 if length == 126 else 8), "big")
        return header[0] & 0x0F, self.reader.read(length)
