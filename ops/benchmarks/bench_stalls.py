"""ops/bench stalls: the longest single command, as the loop's CPU time."""

import argparse
import pathlib
import re
import subprocess
from typing import Any

import terminal
from benchmarks import bench_group_stalls
from toolchain import bazel

SERVER_CORE = 0
GOAL_US = 500
TABLE = re.compile(r"(one slot|all slots)\s+(\S.*)")
LINE = re.compile(r"(\S.*?)\s+(\d+) operations: mean (\d+) ns.*longest, in us: ([\d. ]+)")
BEYOND = re.compile(r"(\d+) above 500 us")
GROWTH = re.compile(r"\s+(\d+) writes in ([\d.]+) s: ([\d.]+) MB more resident, of ([\d.]+) MB")


def built(*names: str) -> list[str]:
    """Where these programs of storage/shard are."""
    if bazel.build("-c", "opt", *("//storage/shard:" + name for name in names)) != 0:
        raise RuntimeError("the build failed")
    folder = pathlib.Path(bazel.query("info", "-c", "opt", "bazel-bin")[0]) / "storage" / "shard"
    return [str(folder / name) for name in names]


def run(*command: str, core: int | None = None) -> list[str]:
    pinned = () if core is None else ("taskset", "-c", str(core))
    done = subprocess.run([*pinned, *command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=1800, check=False)
    if done.returncode != 0:
        raise RuntimeError("%s failed:\n%s" % (command[0], done.stdout))
    return done.stdout.splitlines()


def timings(lines: list[str]) -> list[dict[str, Any]]:
    rows: list[dict[str, Any]] = []
    for line in lines:
        if found := LINE.fullmatch(line.strip()):
            rows.append({"what": found[1], "operations": int(found[2]), "mean_ns": int(found[3]),
                         "longest_us": [float(word) for word in found[4].split()]})
            if beyond := BEYOND.search(line):
                rows[-1]["beyond_goal"] = int(beyond[1])
        elif (found := GROWTH.fullmatch(line)) and rows:
            rows[-1].update({"writes": int(found[1]), "seconds": float(found[2]), "more_mb": float(found[3]),
                             "of_mb": float(found[4])})
    return rows


def show(rows: list[dict[str, Any]]) -> None:
    terminal.say()
    terminal.say(terminal.paint("  %-28s %12s %12s   %s" % ("", "operations", "mean", "five longest, µs"), "bold"))
    for row in rows:
        worst = " ".join("%.1f" % value for value in row["longest_us"])
        name = "%s: %s" % (row["keys_in"], row["what"]) if "keys_in" in row else row["what"]
        style = "green" if row["longest_us"][0] < GOAL_US else "yellow"
        if row.get("beyond_goal"):
            worst += " (%d above the goal)" % row["beyond_goal"]
        terminal.say("  %-28s %12s %9d ns   %s" % (
            name, terminal.count(row["operations"]), row["mean_ns"], terminal.paint(worst, style)))
        if "more_mb" in row:
            terminal.say("  %-28s memory grew by %.1f of %.1f MB for %s writes in %.1f s" % (
                "", row["more_mb"], row["of_mb"], terminal.count(row["writes"]), row["seconds"]))


def tables_and_values(options: argparse.Namespace) -> dict[str, Any]:
    keyspace, large = built("keyspace_bench", "large_value_bench")
    keys = "1000000" if options.quick else "10000000"
    tables = []
    for row in timings(run(keyspace, keys, "longest", core=SERVER_CORE)):
        if (found := TABLE.fullmatch(row["what"])) is None:
            raise RuntimeError("keyspace_bench says nothing of the kind expected: %s" % row["what"])
        tables.append({**row, "keys_in": found[1], "what": found[2]})
    # Not pinned: what encodes a snapshot is a thread beside the loop's.
    values = timings(run(large, keys, "100" if options.quick else "500"))
    if not options.json:
        show(tables)
        show(values)
        terminal.say()
        terminal.say("  CPU time of the thread for one write; the goal is %d µs. Tables grow to %s keys and shrink to"
                     % (GOAL_US, terminal.count(int(keys))))
        terminal.say("  nothing; hash, set, list and sorted set have as many elements. Each part runs three times, and")
        terminal.say("  of each write its shortest time counts: a pause of the machine meets another one each time")
    return {"stalls": tables, "large_values": values}


PARTS = {"TABLES": tables_and_values, "GROUPS": bench_group_stalls.group_stalls}


def names() -> set[str]:
    return set(PARTS)


def stalls(options: argparse.Namespace) -> dict[str, Any]:
    result: dict[str, Any] = {}
    for name, part in PARTS.items():
        # With `ops/bench all`, --only names commands.
        if options.what != "stalls" or name in (options.only or PARTS):
            result.update(part(options))
    return result
