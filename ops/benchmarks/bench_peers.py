"""The servers that ops/bench compares, and the ratio of Skein's result to that of the better peer.

A benchmark runs in rounds, each of which measures every server once. Skein and a peer in one round are a pair.
"""

import argparse
import concurrent.futures
import contextlib
import math
import os
import statistics
from typing import Any, Iterable, Iterator, Mapping, Sequence

import peers
import terminal
from benchmarks import servers

SKEIN = "skein"
ONE_LOOP = {"client-loops": 1, "storage-shards": 1}
Directives = Mapping[str, Any]
Comparison = dict[str, Any]
Row = dict[str, Any]
LONG_NAMES = {"redis": "redis-server", "other": "other build"}  # in some JSON results


def binaries() -> dict[str, str]:
    return {"redis": peers.redis(), "valkey": peers.valkey()}


def contestants(folder: str, cores: int | Iterable[int], options: argparse.Namespace, shared: Directives | None = None,
                skein: Directives = ONE_LOOP, peer: Directives | None = None, **more: Any) -> list[servers.Server]:
    """Skein, then Redis and Valkey or the build that --against names; not yet started.

    All get the directives `shared`, and in addition those of `skein` or `peer`. `more` is passed to servers.Server.
    """
    def server(name: str, own: Directives | None, **kind: Any) -> servers.Server:
        return servers.Server(name, os.path.join(folder, name), cores, {**(shared or {}), **(own or {})},
                              **kind, **more)

    if options.against is not None:
        return [server(SKEIN, skein), server("other", skein, binary=options.against)]
    return [server(SKEIN, skein), *(server(name, peer, redis=True, binary=path) for name, path in binaries().items())]


def threaded_peers(folder: str, cores: Iterable[int], threads: int, directives: Directives,
                   suffix: str = "") -> list[servers.Server]:
    """Redis and Valkey with that many io-threads, and `suffix` after their names; not yet started."""
    return [servers.Server(name + suffix, os.path.join(folder, name + suffix), cores,
                           {**directives, "io-threads": threads}, redis=True, binary=path)
            for name, path in binaries().items()]


@contextlib.contextmanager
def running(some: Sequence[servers.Server]) -> Iterator[Sequence[servers.Server]]:
    """Starts them together, since a peer takes two seconds to become a cluster."""
    with contextlib.ExitStack() as stack:
        for server in some:
            stack.push(server)
        with concurrent.futures.ThreadPoolExecutor(len(some)) as pool:
            list(pool.map(servers.Server.start, some))
        yield some


def interval(ratios: list[float]) -> tuple[float, float]:
    """A distribution-free 90 % confidence interval of their median; for fewer than five, their range."""
    ratios, count = sorted(ratios), len(ratios)
    beyond, outside = 0, 2 / 2 ** count
    while outside + 2 * math.comb(count, beyond + 1) / 2 ** count <= 0.1:
        beyond += 1
        outside += 2 * math.comb(count, beyond) / 2 ** count
    return ratios[beyond], ratios[-1 - beyond]


def compare(runs: Mapping[str, Sequence[float]], more_is_better: bool = False) -> Comparison:
    """`runs` has one figure per round for each server. The better peer is the one with the better median. `ratio` is
    the median of the pairs' ratios to that peer, and is above 1 if Skein is better."""
    medians = {name: statistics.median(figures) for name, figures in runs.items()}
    better = (max if more_is_better else min)((name for name in runs if name != SKEIN), key=medians.__getitem__)
    ratios = [ours / theirs if more_is_better else theirs / ours
              for ours, theirs in zip(runs[SKEIN], runs[better], strict=True)]
    low, high = interval(ratios)
    above, below = (SKEIN, better) if more_is_better else (better, SKEIN)
    return {"medians": medians, "better_peer": better, "ratio": statistics.median(ratios), "low": low, "high": high,
            "ratio_of_medians": medians[above] / medians[below], "runs": dict(runs)}


def compare_figure(runs: Mapping[str, Sequence[Mapping[str, float]]], figure: str,
                   more_is_better: bool = False) -> Comparison:
    """The same for one of several figures of each run."""
    return compare({name: [run[figure] for run in some] for name, some in runs.items()}, more_is_better)


def first_pair(comparison: Comparison, suffix: str = "") -> Row:
    """The medians and runs of Skein and of Redis or the other build, as JSON results name them."""
    ours, theirs = list(comparison["medians"].values())[:2]
    return {"skein" + suffix: ours, "peer" + suffix: theirs,
            "pairs": [one_round[:2] for one_round in zip(*comparison["runs"].values())]}


def server_rows(by_server: Mapping[str, Row], compared: Row) -> list[Row]:
    """JSON rows for Skein and for Redis or the other build. Scripts rely on the positions of rows, so Valkey's row
    is a key of Skein's, as are the comparisons."""
    rows: dict[str, Row] = {name: {"server": LONG_NAMES.get(name, name), **row} for name, row in by_server.items()}
    if "valkey" in rows:
        rows[SKEIN]["valkey"] = rows.pop("valkey")
    rows[SKEIN]["compared"] = compared
    return list(rows.values())


def show_head(label: str, comparison: Comparison) -> None:
    terminal.say()
    terminal.say(terminal.paint("  %-44s%s   ratio to the better peer" % (
        label, "".join("%12s" % name for name in comparison["medians"])), "bold"))


def ratio_text(comparison: Comparison) -> str:
    text = "%5.2f (%.2f to %.2f) %s" % tuple(comparison[name] for name in ("ratio", "low", "high", "better_peer"))
    return str(terminal.paint(text, "green" if comparison["ratio"] >= 1 else "yellow"))


def show(label: str, comparison: Comparison, digits: int = 2) -> None:
    terminal.say("  %-44s%s   %s" % (label, "".join("{:12,.{}f}".format(median, digits) for median in
                                                    comparison["medians"].values()), ratio_text(comparison)))


def show_notes(*lines: str) -> None:
    terminal.say()
    for line in lines:
        terminal.say("  " + line)
