"""ops/bench import: skein-admin import from three Redis primaries to four of Skein, under writes.

The second run has ten times the keys, to show the tool's memory. It compares key counts instead of contents.
"""

import argparse
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import time
from typing import Any, Iterator

import launcher
import peers
import terminal
from benchmarks import bench_peers, mixed_data, servers
from benchmarks.bench_peers import Row
from toolchain import bazel

FIGURES = {"keys": "keys", "seconds": "seconds to check, copy, verify and cut over",
           "writes_per_second": "writes per second meanwhile", "lost_writes": "acknowledged writes lost or repeated",
           "differing_keys": "keys that differ", "cutover_ms": "cutover, ms", "failed_cutovers": "abandoned cutovers",
           "tool_peak_kib": "peak memory of skein-admin, KiB"}


def built_admin() -> str:
    if os.environ.get("SKEIN_ADMIN"):
        return os.environ["SKEIN_ADMIN"]
    if bazel.build("-c", "opt", "//ops/admin:skein-admin") != 0:
        raise RuntimeError("the build failed")
    return str(pathlib.Path(bazel.query("info", "-c", "opt", "bazel-bin")[0]) / "ops" / "admin" / "skein-admin")


@contextlib.contextmanager
def cluster(binary: str, folder: pathlib.Path, count: int) -> Iterator[list[launcher.Server]]:
    directives: dict[str, Any] = {"cluster-enabled": "yes"}
    if not launcher.is_peer(binary):
        directives.update(bench_peers.ONE_LOOP)
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(launcher.Server(binary, folder / str(index), None, **directives))
                 for index in range(count)]
        for index, node in enumerate(nodes):
            node.call("CLUSTER", "ADDSLOTSRANGE", launcher.SLOTS * index // count,
                      launcher.SLOTS * (index + 1) // count - 1)
            node.call("CLUSTER", "SET-CONFIG-EPOCH", index + 1)
        for node in nodes[1:]:
            node.call("CLUSTER", "MEET", "127.0.0.1", nodes[0].port)
        for node in nodes:
            node.await_state("ok")
        yield nodes


def run_import(admin: str, source: launcher.Server, target: launcher.Server) -> tuple[Row, int]:
    """The tool's report and its peak resident memory in KiB."""
    peak = 0
    with tempfile.TemporaryFile("w+") as errors, subprocess.Popen(
            [admin, "import", "127.0.0.1:%d" % source.port, "127.0.0.1:%d" % target.port, "--cutover", "--json",
             "--hold", "86400"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, text=True) as tool:
        # The ru_maxrss of a child would include this process's memory at the fork.
        while tool.poll() is None:
            with contextlib.suppress(OSError, IndexError):
                status = pathlib.Path("/proc/%d/status" % tool.pid).read_text(encoding="ascii")
                peak = int(status.partition("VmHWM:")[2].split()[0])
            time.sleep(0.02)
        report = tool.communicate()[0]
        errors.seek(0)
        if tool.returncode != 0:
            raise RuntimeError("skein-admin import failed:\n" + errors.read())
    return json.loads(report), peak


def differing_keys(source: list[launcher.Server], target: list[launcher.Server]) -> int:
    def digests(nodes: list[launcher.Server]) -> dict[bytes, int]:
        return {key: hash(repr(value)) for node in nodes for key, value in mixed_data.entries(node)}

    return len({key for key, _ in digests(source).items() ^ digests(target).items()})


def one_run(admin: str, node: str, keys: int, compare: bool) -> Row:
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as name, \
            cluster(peers.redis(), pathlib.Path(name, "redis"), 3) as source, \
            cluster(node, pathlib.Path(name, "skein"), 4) as target:
        mixed_data.fill(source[0].port, keys)
        with mixed_data.Writer([source[0].port], keys, pause=0) as writer:
            start = time.monotonic()
            report, peak = run_import(admin, source[0], target[0])
            seconds = time.monotonic() - start
        sizes = [sum(server.call("DBSIZE") for server in side) for side in (source, target)]
        return {"keys": keys, "seconds": seconds, "writes_per_second": writer.writes / seconds,
                "lost_writes": writer.discrepancies(target[0].port),
                "differing_keys": differing_keys(source, target) if compare else abs(sizes[0] - sizes[1]),
                "cutover_ms": report["cutover_ms"], "failed_cutovers": report["failed_cutovers"], "tool_peak_kib": peak}


def live_import(options: argparse.Namespace) -> Row:
    admin, node = built_admin(), servers.built_node()
    runs = [one_run(admin, node, options.sync_keys, compare=True),
            one_run(admin, node, 10 * options.sync_keys, compare=False)]
    if not options.json:
        terminal.say()
        for figure, label in FIGURES.items():
            terminal.say("  %-46s%s" % (label, "".join("{:14,.0f}".format(run[figure]) for run in runs)))
        bench_peers.show_notes(
            "Three Redis primaries and four of Skein share this machine with the tool and the writer.",
            "The first run compares every value and expiry time, the second the number of keys.")
    if any(run["lost_writes"] or run["differing_keys"] for run in runs):
        raise RuntimeError("the target differs from the source: %s" % runs)
    return {"import": runs, "import_memory_ratio": runs[1]["tool_peak_kib"] / runs[0]["tool_peak_kib"]}
