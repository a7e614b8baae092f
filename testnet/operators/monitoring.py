"""Watches a test network with the manual's rules and dashboard, and breaks it. monitoring.sh starts the network."""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
import urllib.parse
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

DOCS = Path(__file__).resolve().parents[2] / "docs"
TESTNET = Path(os.environ["SYNOD_HOME"]) / "testnet"
NODES = json.loads((TESTNET / "endpoints.json").read_text())["nodes"]
NAMES = {node["web"].removeprefix("http://"): node["name"] for node in NODES}
PATIENCE_SECONDS = 240
PAY = "wallet send --from dev0 --to dev1 1 --yes"

with socket.create_server(("127.0.0.1", 0)) as free:
    ADDRESS = f"127.0.0.1:{free.getsockname()[1]}"


def synod(line: str, exit_code: int = 0) -> None:
    ran = subprocess.run([os.environ["SYNOD"], *line.split()], capture_output=True, text=True)
    if ran.returncode != exit_code:
        sys.exit(f"FAILED: synod {line}: exit code {ran.returncode}: {ran.stderr}")


def ask(path: str, **parameters: str) -> Any:
    """Calls Prometheus' API. A faulty query raises HTTPError."""
    url = f"http://{ADDRESS}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as answer:
        return json.load(answer)["data"]


def values(query: str) -> list[float]:
    return [float(series["value"][1]) for series in ask("query", query=query)["result"]]


def until(what: str, look: Callable[[], object], expected: object) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (seen := look()) != expected:
        if time.monotonic() > deadline:
            sys.exit(f"FAILED: {what}: expected {expected}, and saw {seen}")
        time.sleep(0.5)
    print(f"ok: {what}", flush=True)


def firing() -> set[str]:
    """Each firing alert, with the member or the node that it is about."""
    found = set()
    for alert in ask("alerts")["alerts"]:
        labels = alert["labels"]
        assert "<" not in "".join(alert["annotations"].values()), f"a template failed: {alert}"
        if alert["state"] == "firing":
            found.add(f"{labels['alertname']} {labels.get('member') or NAMES[labels['instance']]}")
    return found


def alerts(**subjects: str) -> set[str]:
    return {f"Synod{name} node{node}" for name, nodes in subjects.items() for node in nodes}


def demand_tokens() -> None:
    """All nodes get one file, with one token for Prometheus and the command."""
    synod("testnet down")
    for node in NODES:
        synod(f"node token prometheus --config {TESTNET / node['name']}/node.toml --out synod.token --replace")
    for node in NODES[:-1]:
        shutil.copy(TESTNET / NODES[-1]["name"] / "tokens.txt", TESTNET / node["name"])
    os.environ["SYNOD_RPC_TOKEN_FILE"] = "synod.token"
    synod("testnet up")


def start_prometheus() -> subprocess.Popen[bytes]:
    """It has the manual's settings, with this network's targets and a shorter interval."""
    settings = (DOCS / "monitoring.md").read_text().split("```yaml\n")[1].split("```")[0]
    settings = settings.replace('["127.0.0.1:9100"]', json.dumps(list(NAMES))).replace("15s", "1s")
    Path("prometheus.yml").write_text("global: {evaluation_interval: 1s}\n" + settings)
    shutil.copy(DOCS / "monitoring/alerts.yml", ".")
    flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=series", "--log.level=warn"]
    return subprocess.Popen(["prometheus", *flags, f"--web.listen-address={ADDRESS}"])


def scraped() -> float:
    try:
        return sum(values("up"))
    except OSError:
        return 0


def check_queries() -> None:
    """A query with a misspelt name is valid, and finds nothing. So each metric and each panel must have data."""
    rules = [rule for group in ask("rules")["groups"] for rule in group["rules"]]
    manual = (DOCS / "metrics.md").read_text()
    assert {rule["name"] for rule in rules} == set(re.findall(r"`(Synod\w+)`", manual)), "the manual's table"
    for rule in rules:
        values(rule["query"])
    queries = " ".join(rule["query"] for rule in rules)
    needed = set(re.findall(r"\b(?:synod_\w+|up\b)(?:\{.*?\})?", queries) + re.findall(r"`(synod_\w+)`", manual))
    # The test network runs PBFT, which reports no phase.
    needed.discard("synod_ordering_phase")
    until(f"the metrics of {len(rules)} rules and of the manual", lambda: [one for one in needed if not values(one)], [])

    text = (DOCS / "monitoring/dashboard.json").read_text()
    for variable, value in {"$job": "synod", "$instance": ".*", "$__rate_interval": "1m"}.items():
        text = text.replace(variable, value)
    dashboard = json.loads(text)
    for panel in dashboard["panels"]:
        if panel["type"] == "state-timeline":
            field = panel["fieldConfig"]["defaults"]
            assert field["color"]["mode"] != "thresholds", "Grafana would show ranges in place of the mapped names"
            assert all("color" in state for one in field["mappings"] for state in one["options"].values()), field
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            series, label = variable["query"].removeprefix("label_values(").removesuffix(")").rsplit(", ", 1)
            assert ask(f"label/{label}/values", **{"match[]": series}), variable
    shown = [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]
    until(f"the dashboard's {len(shown)} queries have data", lambda: [one for one in shown if not values(one)], [])


def check_alerts() -> None:
    until("a healthy network", lambda: values("synod_members_voting"), [4] * 4)
    assert not firing()

    synod("testnet fault crash 0")
    synod(PAY)
    until("a dead member", firing, alerts(NodeDown="0", MemberMissing="0"))
    until("three connected members", lambda: values("synod_members_connected"), [3] * 3)
    assert min(values('synod_leader_changes_total{reason="disconnected"}')) >= 1, "it was the leader"

    synod("testnet fault crash 1")
    synod(f"{PAY} --wait submitted")
    until("a lost quorum", firing, alerts(NodeDown="01", MemberMissing="01", QuorumLost="23", PaymentsWait="23"))
    synod("testnet fault heal")
    until("the alerts end", firing, set())

    synod("testnet fault disk 2")
    until("a full disk", firing, alerts(DiskFull="2"))
    # The node goes on until one of its files must grow, as for a payment that is submitted to it.
    node = f"--rpc {NODES[2]['rpc']} --rpc-token-file synod.token"
    synod(f"wallet send --from dev2 --to dev1 1 --yes --timeout 2 {node}", exit_code=5)
    until("a node that waits for room", firing, alerts(DiskFull="2", MemberMissing="2"))
    assert sorted(values("synod_ready")) == [0, 1, 1, 1], "the node waits for room, and is still scraped"
    synod("testnet fault heal")
    until("the alerts end", firing, set())

    synod("testnet attack 3 equivocate")

    def told_of_the_lie() -> bool:
        synod(PAY)
        return firing() >= alerts(NewEvidence="012")

    until("a member that lies", told_of_the_lie, True)
    rules = [rule for group in ask("rules")["groups"] for rule in group["rules"]]
    assert all(rule["health"] == "ok" for rule in rules), rules


def main() -> None:
    demand_tokens()
    synod(PAY)
    prometheus = start_prometheus()
    try:
        until("Prometheus scrapes with its token", scraped, len(NODES))
        check_queries()
        check_alerts()
    finally:
        prometheus.kill()
        prometheus.wait()


if __name__ == "__main__":
    main()
