"""Stands in for the kubelet's work on one pod: mounts, containers, probes and status.

No container may exit or fail its liveness probe in any scenario, so either event ends the test instead of causing a restart.
"""

import os
import re
import time
from base64 import b64decode
from collections import Counter
from pathlib import Path
from threading import Event
from typing import Any

from host import Host

from container import Container, Mount, temporary_volume, volume
from control_plane import NAMESPACE, request
from routing import responds_with_success


class Pod:
    def __init__(self, manifest: Any) -> None:
        self.metadata = manifest["metadata"]
        self.spec = manifest["spec"]
        (self.main_spec,) = self.spec["containers"]
        self.name = self.metadata["name"]
        self.path = f"{NAMESPACE}/pods/{self.name}"
        self.host = Host()
        self.machine = f"machine-{self.metadata['uid']}"
        self.volumes = {source["name"]: self._create_volume(source) for source in self.spec["volumes"]}
        self.deleted = Event()
        self.power_lost = Event()
        self.has_started = False
        self.is_ready = False
        self.failures: Counter[str] = Counter()
        self.next_probe: dict[str, float] = {}

    def run(self, running: dict[str, Container]) -> None:
        """Runs the pod until it is deleted, or its machine loses power. Meanwhile, its main container is listed in `running`."""
        for spec in self.spec["initContainers"]:
            initializer = self._create_container(spec)
            initializer.start()
            assert initializer.process.wait() == 0, f"{spec['name']} failed in {self.name}"
        container = self._create_container(self.main_spec)
        container.start()
        running[self.name] = container
        self._report_status()
        while not self.deleted.wait(0.5) and not self.power_lost.is_set():
            container.require_running()
            self._run_probes()
        self.is_ready = False
        del running[self.name]
        if self.power_lost.is_set():
            # A dead machine tells neither its peers nor the API server.
            self.host.unplug()
            container.kill()
            return
        container.stop(self.spec["terminationGracePeriodSeconds"])
        self.host.close()
        request("DELETE", self.path, {"gracePeriodSeconds": 0})

    def passes(self, kind: str) -> bool:
        probe = self.main_spec[kind]
        ports = {port["name"]: port["containerPort"] for port in self.main_spec["ports"]}
        endpoint = (self.host.address, ports[probe["httpGet"]["port"]])
        return responds_with_success(endpoint, probe["httpGet"]["path"], probe["timeoutSeconds"])

    def _run_probes(self) -> None:
        if not self.has_started:
            verdict = self._verdict("startupProbe")
            assert verdict is not False, f"{self.name} failed its startup probe"
            self.has_started = verdict is True
            return
        assert self._verdict("livenessProbe") is not False, f"{self.name} failed its liveness probe"
        verdict = self._verdict("readinessProbe")
        if verdict is not None and verdict != self.is_ready:
            self.is_ready = verdict
            self._report_status()

    def _verdict(self, kind: str) -> bool | None:
        """Returns None if the probe is not due, or has failed fewer times than its threshold."""
        probe = self.main_spec[kind]
        if time.monotonic() < self.next_probe.get(kind, 0):
            return None
        self.next_probe[kind] = time.monotonic() + probe["periodSeconds"]
        if self.passes(kind):
            self.failures[kind] = 0
            return True
        self.failures[kind] += 1
        return False if self.failures[kind] >= probe["failureThreshold"] else None

    def _report_status(self) -> None:
        status = {
            "phase": "Running",
            "podIP": self.host.address,
            "podIPs": [{"ip": self.host.address}],
            "conditions": [{"type": "Ready", "status": str(self.is_ready)}],
        }
        request("PATCH", f"{self.path}/status", {"status": status})

    def _create_container(self, spec: Any) -> Container:
        environment: dict[str, str] = {}
        for variable in spec["env"]:
            if "value" in variable:
                value = expand(variable["value"], environment)
            else:
                value = self.metadata[variable["valueFrom"]["fieldRef"]["fieldPath"].removeprefix("metadata.")]
            environment[variable["name"]] = value
        security = self.spec["securityContext"] | spec["securityContext"]
        return Container(
            name=self.name,
            image=spec["image"],
            host=self.host,
            command=[expand(word, environment) for word in spec["command"] + spec.get("args", [])],
            environment=environment,
            mounts=[self._mount(mount) for mount in spec["volumeMounts"]],
            user=security["runAsUser"],
            group=security["runAsGroup"],
            is_read_only=security["readOnlyRootFilesystem"],
        )

    def _mount(self, mount: Any) -> Mount:
        return Mount(self.volumes[mount["name"]], mount["mountPath"], mount.get("readOnly", False))

    def _create_volume(self, source: Any) -> Path:
        group = self.spec["securityContext"].get("fsGroup", 0)
        match source:
            case {"emptyDir": _}:
                return temporary_volume()
            case {"persistentVolumeClaim": {"claimName": name}}:
                claim = request("GET", f"{NAMESPACE}/persistentvolumeclaims/{name}")["metadata"]
                assert "deletionTimestamp" not in claim, f"{self.name} was created with a deleted claim"
                return volume(f"{name}-{claim['uid']}", 0, group, 0o2775)
            case {"configMap": {"name": name, "defaultMode": mode}}:
                files = request("GET", f"{NAMESPACE}/configmaps/{name}")["data"]
                return project({file: text.encode() for file, text in files.items()}, group, mode)
            case {"secret": {"secretName": name, "defaultMode": mode, **options}}:
                secret = request("GET", f"{NAMESPACE}/secrets/{name}", allowed_errors=(404,) if options.get("optional") else ())
                files = secret["data"] if secret else {}
                return project({file: b64decode(text) for file, text in files.items()}, group, mode)
        raise AssertionError(f"the stand-in for the kubelet does not support {source}")


def expand(text: str, environment: dict[str, str]) -> str:
    return re.sub(r"\$\((\w+)\)", lambda reference: environment[reference[1]], text)


def project(files: dict[str, bytes], group: int, mode: int) -> Path:
    """Lays out a Secret or a ConfigMap as the kubelet does: the files belong to root, and are behind symbolic links."""
    directory = temporary_volume()
    (directory / "..data").mkdir()
    for name, content in files.items():
        path = directory / "..data" / name
        path.write_bytes(content)
        os.chown(path, 0, group)
        path.chmod(mode)
        (directory / name).symlink_to(f"..data/{name}")
    return directory
