"""Runs a real etcd, API server and controller manager on the test's loopback."""

import json
import ssl
import subprocess
from contextlib import closing, suppress
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

from background import until
from terminal import ENVIRONMENT

TOKEN = "operator"
CERTIFICATE = Path("certificates/apiserver.crt").absolute()
NAMESPACE = "/api/v1/namespaces/synod"
CONTROLLERS = "statefulset,endpointslice,disruption,serviceaccount,pvc-protection"


def start_control_plane() -> None:
    subprocess.check_call(["openssl", "genrsa", "-out", "accounts.key", "2048"], stderr=subprocess.DEVNULL)
    Path("tokens.csv").write_text(f"{TOKEN},operator,1,system:masters\n")
    write_kubeconfig()
    start("etcd", "--data-dir=etcd", "--unsafe-no-fsync")
    start(
        "kube-apiserver",
        "--etcd-servers=http://127.0.0.1:2379",
        f"--cert-dir={CERTIFICATE.parent}",
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--endpoint-reconciler-type=none",
        "--service-cluster-ip-range=172.20.0.0/24",
        "--token-auth-file=tokens.csv",
        "--service-account-issuer=synod-test",
        "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key",
    )
    until("the API server responds", responds)
    start(
        "kube-controller-manager",
        f"--kubeconfig={ENVIRONMENT['KUBECONFIG']}",
        f"--controllers={CONTROLLERS}",
        "--leader-elect=false",
        "--secure-port=0",
    )


def request(method: str, path: str, body: object = None, allowed_errors: tuple[int, ...] = ()) -> Any:
    """Returns the API server's response, or None for an allowed error status."""
    content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
    headers = {"authorization": f"Bearer {TOKEN}", "content-type": content_type}
    context = ssl.create_default_context(cafile=CERTIFICATE)
    with closing(HTTPSConnection("127.0.0.1", 6443, context=context, timeout=60)) as connection:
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
    cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": str(CERTIFICATE)}
    configuration = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": TOKEN}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    Path(ENVIRONMENT["KUBECONFIG"]).write_text(json.dumps(configuration))
