#!/bin/sh
# Breaks the links, hosts and clocks of real nodes under load, each node in its own network namespace.
# --help lists the options. SYNOD names the binary; without it, the script builds one.
#
# Needs Linux, root, a C compiler, iproute2, nftables, and Python 3 with cryptography.
#
# A crashed process closes its sockets, but a lost host does not. Four nodes (three under Multi-Paxos and Zab) run with
# production timeouts, while clients send ten transfers of 10 kB per second. By default, every fault is injected once under
# each of the seven orderings. To run one: testnet/operators/outages.sh --ordering pbft --fault outage --seconds 60 --seed 7
#
# - outage, one-way, loss: a node's packets vanish: all, those of one direction, or 5 to 40 %.
# - partition: the packets between two nodes and the rest vanish.
# - firewall: the existing connections of one or all nodes stay silent for good, while new connections work.
# - throttle: a node's link carries 128 to 2,000 kbit/s.
# - freeze: a node's process is suspended.
# - lost-host: a host vanishes, and its node restarts at a new address with its intact disk.
# - address: a running node has another address for a while.
# - clock: a node's clock jumps by up to an hour (30 s under proof of work), and back.
#
# After each fault has healed, all of this must hold:
#
# - All nodes are connected within 15 s, or 45 s under proof of work, and have each other's gossip subscriptions.
# - Within 60 s, every node has executed every acknowledged transaction. Clients never submit one again.
# - All nodes have the same chain, and none has evidence of a contradicted vote.
# - The affected member votes: blocks become final while another member is frozen.
#
# The seed chooses the order of the faults, and each fault's node, size and duration (3 to 60 s). It does not control thread
# scheduling or which packets are lost. A failure prints its replay command, and keeps the nodes' logs. The soak injects one
# fault at a time, adds no latency, and runs no followers.
#
# After heavy packet loss, the kernel can hold a TCP connection at a few kbit/s for over a minute. A node takes that for a slow
# link and keeps the connection, so the fault `loss` can exceed the time limits. One member then reports a connected member as
# lagging, although both have the same height.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
main="$root/testnet/operators/outages/main.py"
# shellcheck source=testnet/operators/outages/launch.sh
. "$root/testnet/operators/outages/launch.sh"
