"""Checks ethereum-etl's traces.csv against the calls that Subsquid found with the debug_* methods."""

import csv
import json

# The block, the trace address, the type, and whether the call failed.
Trace = tuple[int, str, str, bool]


def exported() -> list[Trace]:
    with open("traces.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    return [(int(row["block_number"]), row["trace_address"], row["trace_type"], bool(row["error"])) for row in rows]


def expected() -> list[Trace]:
    with open("debug.json") as file:
        calls = json.load(file)["calls"]
    return [(call["block"], ",".join(map(str, call["traceAddress"])), call["type"], call["failed"]) for call in calls]


if __name__ == "__main__":
    traces = exported()
    assert sorted(traces) == sorted(expected()), set(traces) ^ set(expected())
    print(f"ethereum-etl: {len(traces)} traces, as expected")
