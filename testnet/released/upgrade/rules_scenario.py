"""Upgrades a network of the second release while the new wallet pays, then closes the network and moves it to Osaka.

The second release knows no change of the chain's rules. The CLI must refuse a change while a member runs that release.
A follower of that release must stop before the first change, and go on once it is upgraded.
"""

import json

from checks import eventually, require
from load import Load
from network import Network
from node import Node


def run(network: Network) -> None:
    last_old_member, *other_members = network.nodes
    follower = network.add_old_follower()
    with Load(network, network.new) as load:
        for member in reversed(other_members):
            upgrade(network, member)
        # An upgraded member may stop only if its probe counts the old member's vote.
        other_members[0].await_probe("to-stop")
        load.await_progress("with one old member")
        check_change_is_refused(network, last_old_member, other_members[0])
        upgrade(network, last_old_member)
        load.await_progress("after the upgrade")

        output = network.new.run("validator", "allow", "node", follower.name, "--yes").text()
        require("has an older release" in output, f"the CLI did not warn about {follower}: {output}")
        eventually(f"{follower} stops before the change", lambda: check_has_stopped(network, follower))
        network.new.run("validator", "set", "closed=true", "--yes")
        load.await_progress("in the closed network")
        network.new.run("validator", "set", "fork=osaka", "--yes")
        load.await_progress("under Osaka")

        network.new.run("testnet", "stop", follower.name)
        follower.start(network.new)
        follower.await_probe("voting")
        load.finish()
    network.check_harmony()
    rules = json.loads(network.new.run("chain", "rules", "--json", "--rpc", follower.rpc).stdout)
    require(rules["closed"] and rules["fork"] == "osaka", f"{follower} does not have the new rules: {rules}")


def upgrade(network: Network, member: Node) -> None:
    """Follows docs/older-releases.md, because the old member has no probe `to-stop`."""
    output = network.new.attempt(*member.probe_command("to-stop")).text()
    require("old_release" in output, f"the probe to-stop does not report the old release of {member}: {output}")
    eventually(f"{member} sees all members take part", lambda: check_all_take_part(network, member))
    height = member.height()
    for node in network.nodes:
        node.await_height(height)
    member.restart(network.new)


def check_all_take_part(network: Network, member: Node) -> None:
    status = json.loads(network.new.run("chain", "status", "--json", "--rpc", member.rpc).stdout)
    concerns = [concern["code"] for concern in status.get("concerns", [])]
    # The member need not be ready. After a timeout, it can wait alone for the next view while the others go on.
    require("member_missing" not in concerns, "it misses a member")


def check_change_is_refused(network: Network, old_member: Node, contact: Node) -> None:
    outcome = network.new.attempt("validator", "set", "fork=osaka", "--yes", "--rpc", contact.rpc)
    is_refused = outcome.exit_code != 0 and f"the release of {old_member.name} does not know" in outcome.text()
    require(is_refused, f"the CLI did not refuse a rule because of {old_member}: {outcome.text()}")


def check_has_stopped(network: Network, follower: Node) -> None:
    logs = "".join(path.read_text() for path in (follower.folder / "logs").iterdir())
    require("; allow_node=" in logs, "its log does not name the unknown rule")
    require(network.new.attempt("chain", "status", "--rpc", follower.rpc).exit_code != 0, "it still responds")
