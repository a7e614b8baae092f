"""A test network that the old release creates, and the checks that concern all its nodes."""

import json
from typing import Any

from checks import eventually, require
from node import Node
from release import Release

# A committee of four has a quorum of three under every ordering.
MEMBER_COUNT = 4


class Network:
    def __init__(self, old: Release, new: Release, ordering: str) -> None:
        self.old = old
        self.new = new
        self.ordering = ordering
        old.run("testnet", "up", "--ordering", ordering, "--nodes", str(MEMBER_COUNT))
        endpoints = self._endpoints()
        self.addresses: dict[str, str] = {account["name"]: account["address"] for account in endpoints["accounts"]}
        self.nodes = [Node(endpoint, old) for endpoint in endpoints["nodes"]]

    def running_nodes(self) -> list[Node]:
        return [node for node in self.nodes if node.is_running]

    def await_leader(self) -> Node:
        def find_leader() -> Node:
            claimants = [node for node in self.running_nodes() if claims_to_lead(node)]
            require(len(claimants) == 1, f"{len(claimants)} members claim to lead")
            return claimants[0]

        return eventually("the committee has one leader", find_leader)

    def check_harmony(self) -> None:
        """Checks that all nodes have one chain, and that none holds anything against another."""
        height = self.nodes[0].height()
        for node in self.nodes:
            node.await_height(height)

        def check_one_chain() -> None:
            hashes = {str(node): node.call("synod_block", height)["hash"] for node in self.nodes}
            require(len(set(hashes.values())) == 1, f"their hashes are {hashes}")

        # Miners can disagree until the next block.
        eventually(f"all nodes have the same block {height}", check_one_chain)
        for node in self.nodes:
            node.check_no_penalties()
            if self.ordering != "pow":
                evidence = node.call("synod_evidence")
                require(not evidence, f"{node} has evidence of a contradicted vote: {evidence}")

    def _endpoints(self) -> Any:
        return json.loads((self.old.folder / "home/testnet/endpoints.json").read_text())


def claims_to_lead(node: Node) -> bool:
    facts = node.status()["facts"]
    is_elected = "true" in (facts.get("is_leader"), facts.get("is_primary"))
    return is_elected and "false" not in (facts.get("view_active"), facts.get("ballot_active"))
