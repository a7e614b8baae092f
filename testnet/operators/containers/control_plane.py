"""Runs a real etcd, API server, controller manager, scheduler and cluster DNS on the test's bridge."""

import json
import ssl
import subprocess
from contextlib import closing, suppress
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

from background import until
from routing import BRIDGE_ADDRESS, LOAD_BALANCER_NAME
from terminal import ENVIRONMENT

TOKEN = "operator"
CERTIFICATE = Path("certificates/apiserver.crt").absolute()
NAMESPACE = "/api/v1/namespaces/synod"
DNS_SETTINGS = f"""
. {{
    bind {BRIDGE_ADDRESS}
    hosts {{
        {BRIDGE_ADDRESS} {LOAD_BALANCER_NAME}
        fallthrough cluster.local
    }}
    kubernetes cluster.local {{
        kubeconfig {ENVIRONMENT["KUBECONFIG"]} test
    }}
}}
"""


def start_control_plane() -> None:
    subprocess.check_call(["openssl", "genrsa", "-out", "accounts.key", "2048"], stderr=subprocess.DEVNULL)
    Path("tokens.csv").write_text(f"{TOKEN},operator,1,system:masters\n")
    write_kubeconfig()
    start("etcd", "--data-dir=etcd", "--unsafe-no-fsync")
    start(
        "kube-apiserver",
        "--etcd-servers=http://127.0.0.1:2379",
        f"--cert-dir={CERTIFICATE.parent}",
        f"--bind-address={BRIDGE_ADDRESS}",
        f"--advertise-address={BRIDGE_ADDRESS}",
        "--kubelet-preferred-address-types=InternalIP",
        "--endpoint-reconciler-type=none",
        "--service-cluster-ip-range=172.20.0.0/24",
        "--token-auth-file=tokens.csv",
        "--service-account-issuer=synod-test",
        "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key",
    )
    until("the API server responds", responds)

    client_flags = [f"--kubeconfig={ENVIRONMENT['KUBECONFIG']}", "--leader-elect=false", "--secure-port=0"]
    start("kube-controller-manager", *client_flags)
    start("kube-scheduler", *client_flags)

    Path("Corefile").write_text(DNS_SETTINGS)
    start("coredns", "-conf", "Corefile")
    # start_daemon has given the test its own /etc.
    Path("/etc/resolv.conf").write_text(f"nameserver {BRIDGE_ADDRESS}\n")


def request(method: str, path: str, body: object = None, allowed_errors: tuple[int, ...] = ()) -> Any:
    """Returns the API server's response, or None for an allowed error status."""
    headers = {"authorization": f"Bearer {TOKEN}", "content-type": "application/json"}
    context = ssl.create_default_context(cafile=CERTIFICATE)
    with closing(HTTPSConnection(BRIDGE_ADDRESS, 6443, context=context, timeout=60)) as connection:
        connection.request(method, path, json.dumps(body) if body else None, headers)
        response = connection.getresponse()
        if response.status in allowed_errors:
            return None
        assert response.status < 300, f"{method} {path}: {response.read()!r}"
        return json.load(response)


def responds() -> bool:
    with suppress(OSError):
        return request("GET", "/api/v1/namespaces/default", allowed_errors=(404, 429, 503)) is not None
    return False


def start(program: str, *flags: str) -> None:
    with open(f"{program}.log", "w") as log:
        subprocess.Popen([program, *flags], env=ENVIRONMENT, stdout=log, stderr=log)


def write_kubeconfig() -> None:
    cluster = {"server": f"https://{BRIDGE_ADDRESS}:6443", "certificate-authority": str(CERTIFICATE)}
    configuration = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": TOKEN}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    Path(ENVIRONMENT["KUBECONFIG"]).write_text(json.dumps(configuration))
