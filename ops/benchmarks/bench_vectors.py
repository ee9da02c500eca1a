"""The vector parts of ops/bench search: Skein's HNSW index beside the vector sets of Redis, and faiss."""

import argparse
import contextlib
import itertools
import json
import statistics
import subprocess
import tempfile
from typing import Any, Iterator, Sequence

import peers
from benchmarks import bench_graphs, search_servers, servers
from benchmarks import vector_plan as plan
from benchmarks.bench_commands import SERVER_CORE
from benchmarks.bench_peers import SKEIN, Row
from benchmarks.search_servers import Command, change, show
from toolchain import bazel

PARTS = {"KNN", "FILTERS", "CHURN", "RESTART"}
RECALLS = (0.9, 0.95, 0.99)
WINDOW, DEFAULT_WINDOW = 40, 100


def _reference(*arguments: Any) -> Row:
    words = ["taskset", "-c", SERVER_CORE, peers.environment("faiss", "python"), "-B", bazel.ROOT / "ops/lib/run.py",
             "benchmarks.vector_reference", *arguments]
    return dict(json.loads(subprocess.check_output(list(map(str, words)), stdin=subprocess.DEVNULL)))


class Data:
    def __init__(self, count: int) -> None:
        with tempfile.NamedTemporaryFile(prefix="skein-bench-") as file:
            facts = _reference("data", count, file.name)
            self.vectors = list(iter(lambda: file.read(4 * plan.DIMENSIONS), b""))
        self.count, self.queries = count, self.vectors[-plan.QUERIES:]
        self.topics, self.ranks, self._exact = facts["topics"], facts["ranks"], facts["exact"]

    def recall(self, case: str, answers: list[list[int]], strict: bool = False) -> float:
        """With `strict`, it is an error if an answer is short, or has a duplicate or an excluded document."""
        members = set(self._exact[case]["members"])
        wanted = min(plan.NEIGHBOURS, len(members))
        for hits in answers:
            if strict and not len(hits) == len(members.intersection(hits)) == wanted:
                raise RuntimeError("a query of the case '%s' has wrongly returned %s" % (case, hits))
        found = sum(len(set(hits) & set(nearest)) for hits, nearest in zip(answers, self._exact[case]["nearest"]))
        return found / wanted / len(answers) if wanted else 1.0


def _addition(server: servers.Server, data: Data, number: int) -> Command:
    vector, topic, rank = data.vectors[number], data.topics[number], data.ranks[number]
    if server.redis:
        return ("VADD", "vectors", "FP32", vector, number, "NOQUANT", "M", plan.M, "EF", plan.EF_CONSTRUCTION,
                "SETATTR", '{"topic":%d,"rank":%d}' % (topic, rank))
    return "HSET", "v:%d" % number, "topic", topic, "rank", rank, "v", vector


def _query(server: servers.Server, vector: bytes, window: int, where: plan.Filter | None) -> Command:
    ours, theirs = "*", []
    if where and where.topic is not None:
        ours, theirs = "@topic:{%d}" % where.topic, ["FILTER", ".topic == %d" % where.topic]
    elif where:
        ours, theirs = "@rank:[0 (%d]" % where.below, ["FILTER", ".rank < %d" % where.below]
    if server.redis:
        return ("VSIM", "vectors", "FP32", vector, "COUNT", plan.NEIGHBOURS, "EF", window, *theirs)
    return ("FT.SEARCH", "vectors", "%s=>[KNN %d @v $q EF_RUNTIME %d]" % (ours, plan.NEIGHBOURS, window), "NOCONTENT",
            "PARAMS", 2, "q", vector, "DIALECT", 2)


def _measure(server: servers.Server, data: Data, case: str, window: int, rounds: int, *more: str) -> Row:
    commands = [_query(server, vector, window, plan.FILTERS.get(case)) + more for vector in data.queries]
    times, replies = zip(*(search_servers.timed(server, commands) for _ in range(rounds)))
    answers = [[int(key.removeprefix(b"v:")) for key in (reply if server.redis else reply[1:])] for reply in replies[0]]
    return {"ef": window, "recall": data.recall(case, answers, not server.redis), "cpu_us": statistics.median(times)}


class Graph:
    """Loads a server. `bytes` is its memory for each vector, apart from Skein's hashes."""

    def __init__(self, server: servers.Server, data: Data) -> None:
        self.server, self._hash_bytes = server, 0.0
        additions = [_addition(server, data, number) for number in range(data.count)]
        if not server.redis:
            change(server, additions)
            full = server.used_memory()
            change(server, [("FLUSHALL", "SYNC")])
            self._hash_bytes = (full - server.used_memory()) / data.count
            server.call("FT.CREATE", "vectors", "PREFIX", 1, "v:", "SCHEMA", "topic", "TAG", "rank", "NUMERIC",
                        "v", "VECTOR", "HNSW", 10, "TYPE", "FLOAT32", "DIM", plan.DIMENSIONS,
                        "DISTANCE_METRIC", "COSINE", "M", plan.M, "EF_CONSTRUCTION", plan.EF_CONSTRUCTION)
        self._empty = server.used_memory()
        self.figures = {"insert_us": change(server, additions), "bytes": self.bytes(data.count),
                        "hash_bytes": self._hash_bytes}

    def bytes(self, count: int) -> float:
        return float(self.server.used_memory() - self._empty) / count - self._hash_bytes


def cpu_at(curve: Sequence[Row], recall: float) -> float | None:
    """Interpolates geometrically between two windows. Returns None if no window reaches the recall."""
    if curve[0]["recall"] >= recall:
        return float(curve[0]["cpu_us"])
    for low, high in itertools.pairwise(curve):
        if high["recall"] >= recall:
            part = (recall - low["recall"]) / (high["recall"] - low["recall"])
            return float(low["cpu_us"] * (high["cpu_us"] / low["cpu_us"]) ** part)
    return None


def _show_multiples(options: argparse.Namespace, title: str, rows: dict[str, Row]) -> None:
    names = list(next(iter(rows.values())))
    show(options, [title, *names, *("/ " + name for name in names[1:])], (
        [label, *row.values(), *(row[SKEIN] / row[name] if row[SKEIN] and row[name] else None for name in names[1:])]
        for label, row in rows.items()))


def _knn(graphs: dict[str, Graph], data: Data, options: argparse.Namespace) -> Row:
    curves: dict[str, list[Row]] = {}
    for window, (name, graph) in itertools.product(plan.WINDOWS, graphs.items()):
        run = (graph.server, data, "fresh", window, options.search_rounds)
        curves.setdefault(name, []).append(_measure(*run))
        if graph.server.redis:
            curves.setdefault("nothread", []).append(_measure(*run, "NOTHREAD"))
    builds = {name: graph.figures for name, graph in graphs.items()}
    if not options.no_peers:
        builds["faiss"] = faiss = _reference("faiss", data.count, options.search_rounds)
        curves["faiss"] = [{"recall": data.recall("fresh", point.pop("hits")), **point} for point in faiss.pop("curve")]
    _show_multiples(options, "{:,} vectors".format(data.count), {
        label: {name: build[figure] for name, build in builds.items()}
        for figure, label in (("insert_us", "CPU µs per insert"), ("bytes", "bytes per vector, without its hash"))})
    show(options, ["recall, and CPU µs per query", *curves], (
        ["ef %d" % points[0]["ef"], *("%(recall).3f %(cpu_us)6.0f" % point for point in points)]
        for points in zip(*curves.values())))
    equal = {str(recall): {name: cpu_at(curve, recall) for name, curve in curves.items()} for recall in RECALLS}
    _show_multiples(options, "CPU µs per query at a recall of", equal)
    return {"builds": builds, "curves": curves, "cpu_us_at_recall": equal}


def _filters(graphs: dict[str, Graph], data: Data, options: argparse.Namespace) -> list[Row]:
    """Redis is measured once, because it needs many seconds for each round."""
    runs = [(SKEIN, window, options.search_rounds) for window in (WINDOW, DEFAULT_WINDOW)] + [("redis", WINDOW, 1)]
    rows = [{"filter": case, "server": name, **_measure(graphs[name].server, data, case, window, rounds)}
            for case in plan.FILTERS for name, window, rounds in runs if name in graphs]
    show(options, ["filter", "server", "ef", "recall", "CPU µs"], (list(row.values()) for row in rows))
    return rows


def _churn(graph: Graph, data: Data, options: argparse.Namespace) -> list[Row]:
    def state(case: str, count: int) -> Row:
        return {"state": case, "vectors": count, "bytes": graph.bytes(count),
                **_measure(graph.server, data, case, WINDOW, options.search_rounds)}

    def replace_by_tenths() -> Iterator[Command]:
        for first in range(0, data.count, data.count // 10):
            tenth = range(data.count)[first:first + data.count // 10]
            yield from (("DEL", "v:%d" % number) for number in tenth)
            yield from (_addition(graph.server, data, number + data.count) for number in tenth)

    rows, kept = [state("fresh", data.count)], plan.survivors(data.count)
    change(graph.server, replace_by_tenths())
    rows.append(state("replaced", data.count))
    change(graph.server, (("DEL", "v:%d" % number) for number in plan.replacements(data.count) if number not in kept))
    rows.append(state("shrunk", len(kept)))
    show(options, ["Skein's graph", "vectors", "bytes each", "ef", "recall", "CPU µs"],
         (list(row.values()) for row in rows))
    return rows


def vectors(parts: set[str], options: argparse.Namespace) -> Row:
    data = Data(options.vectors)
    result: Row = {}
    names = [SKEIN, "redis"] if parts & {"KNN", "FILTERS"} and not options.no_peers else [SKEIN]
    with contextlib.ExitStack() as stack:
        graphs = {name: Graph(stack.enter_context(search_servers.started(name)), data) for name in names
                  if parts & PARTS != {"RESTART"}}
        if "KNN" in parts:
            result["knn"] = _knn(graphs, data, options)
        if "FILTERS" in parts:
            result["filters"] = _filters(graphs, data, options)
        if "CHURN" in parts:
            result["churn"] = _churn(graphs[SKEIN], data, options)
    if "RESTART" in parts:
        with search_servers.started() as server:
            Graph(server, data)
            result["restart"] = bench_graphs.restarts(
                server, data.count, lambda node: _measure(node, data, "fresh", WINDOW, 1)["recall"], options)
    return result
