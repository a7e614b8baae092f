"""Connects the pods and their clients. A TCP relay stands in for a Service."""

import json
import socket
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from select import select
from typing import Any

from host import Host, create_bridge, run
from node import RPC_PORT, NoResult

from background import spawn

BRIDGE_ADDRESS = "10.0.0.1"
LOAD_BALANCER_NAME = "bonn.example"

Endpoint = tuple[str, int]


def create_network() -> None:
    create_bridge()
    # Without an address of its own, the bridge would change its MAC address as hosts come and go.
    run("ip link set switch address 02:00:00:00:00:01")
    run(f"ip address add {BRIDGE_ADDRESS}/8 dev switch")
    # This setting belongs to the test's network namespace.
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def create_host() -> Host:
    """Returns a host that reaches the pods through the bridge."""
    host = Host()
    host.run(f"ip route add default via {BRIDGE_ADDRESS}")
    return host


def relay(listen: Endpoint, find_target: Callable[[], Endpoint | None]) -> None:
    listener = socket.create_server(listen)

    def accept() -> None:
        while True:
            client, _ = listener.accept()
            spawn(relay_connection, client, find_target())

    spawn(accept)


def relay_connection(client: socket.socket, target: Endpoint | None) -> None:
    if target is None:
        client.close()
        return
    with suppress(OSError), client, socket.create_connection(target, timeout=10) as server:
        other_end = {client: server, server: client}
        while True:
            for source in select([client, server], [], [])[0]:
                data = source.recv(65536)
                if not data:
                    return
                other_end[source].sendall(data)


def responds_with_success(endpoint: Endpoint, path: str, timeout_seconds: int) -> bool:
    with suppress(OSError, HTTPException), closing(HTTPConnection(*endpoint, timeout=timeout_seconds)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status == 200
    return False


@dataclass
class Rpc:
    """Calls a node from outside its container, under the host name that clients use."""

    address: str
    host_name: str = "localhost"

    def call(self, method: str, *parameters: object) -> Any:
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters})
        headers = {"content-type": "application/json", "host": f"{self.host_name}:{RPC_PORT}"}
        try:
            with closing(HTTPConnection(self.address, RPC_PORT, timeout=10)) as connection:
                connection.request("POST", "/", request, headers)
                response = json.load(connection.getresponse())
        except (OSError, HTTPException, ValueError) as error:
            raise NoResult(f"{self.address}: {error}") from error
        if "error" in response:
            raise NoResult(f"{self.address}: {method}: {response['error']}")
        return response["result"]

    def status(self) -> Any:
        return self.call("synod_status")
