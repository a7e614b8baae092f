#!/bin/sh
# Runs the node as soon as the volume has a data directory.
#
# A volume holds one of these: node/, the data directory; founding/, from an unfinished founding; or nothing, unless
# restore-keys.sh has found a key archive. Only node/ starts a node, and only without a file named maintenance.
#
# Never initialise the volume here. A first start and a lost volume look alike, and a member that gets a new vote journal
# without the committee's approval can contradict its earlier votes.
set -eu

# Process 1 ignores signals that it has no handler for.
trap 'exit 0' TERM INT

# On Kubernetes, /tmp is on the volume, where an operator's token or key archive must not outlive the container.
if [ -d /data/tmp ]; then
  find /data/tmp -mindepth 1 -delete || echo "warning: cannot empty /tmp" >&2
fi

if [ ! -d /data/node ]; then
  echo "waiting: the volume has no data directory. docs/volumes.md describes founding, and recovery from a lost volume" >&2
fi
if [ -e /data/maintenance ]; then
  echo "waiting: remove /data/maintenance to start the node" >&2
fi
while [ ! -d /data/node ] || [ -e /data/maintenance ]; do
  sleep 1
done

# A published port does not arrive on loopback, where the explorer is served by default.
exec synod node --config /data/node/node.toml --page
