# shellcheck shell=bash
# How the operator's scripts reach the members in kubectl's current namespace. compose.sh defines the same functions.

list_members() {
  local count index
  count=$(kubectl get statefulset synod --output 'jsonpath={.spec.replicas}') || return
  [ "$count" -gt 0 ] || fail "the StatefulSet synod has no replicas: apply the manifests again"
  for ((index = 0; index < count; index++)); do
    echo "synod-$index"
  done
}

peer_host() {
  echo "$1.synod-peers"
}

# Makes `run_script` work for a member, even before founding.
prepare_member() {
  retry kubectl exec "$1" -- true || fail "$1 is not running; see 'kubectl describe pod $1'"
}

# usage: run_script MEMBER SCRIPT [ARGUMENT...]
run_script() {
  kubectl exec -i "$1" -- sh "/scripts/$2" "${@:3}"
}

# usage: probe MEMBER KIND
probe() {
  kubectl exec "$1" -- synod node --config /data/node/node.toml --probe "$2"
}

# kubectl returns only when the old pod is gone, so a later probe cannot reach the old process.
recreate() {
  kubectl delete pod "$1"
}

list_published_keys() {
  kubectl get secret synod-keys --ignore-not-found --output name
}

# A client-side apply would put a second copy of the keys into an annotation.
publish_keys() {
  kubectl create secret generic synod-keys --from-file secrets/keys --dry-run=client --output yaml |
    kubectl apply --server-side --force-conflicts --filename -
}
