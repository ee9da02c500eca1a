"""How ops/bench turns rounds into a ratio."""

import argparse
from unittest import mock

from benchmarks import bench_cores, bench_peers, bench_threads

RUNS = {"skein": [1.0, 2.0, 4.0], "redis": [3.0, 3.0, 20.0], "valkey": [2.0, 8.0, 6.0]}


def test_the_ratio_is_the_median_of_the_pairs_with_the_better_peer() -> None:
    cost = bench_peers.compare(RUNS)
    assert [cost[name] for name in ("better_peer", "low", "ratio", "high")] == ["redis", 1.5, 3, 5]
    rate = bench_peers.compare(RUNS, more_is_better=True)
    assert [rate[name] for name in ("better_peer", "low", "ratio", "high")] == ["valkey", 1 / 4, 1 / 2, 2 / 3]


def test_a_figure_that_is_only_reported_may_be_zero() -> None:
    contestants = [mock.Mock(), mock.Mock()]
    contestants[0].name, contestants[1].name = "skein", "redis"
    load = bench_threads.Load("scaling", "GET", lambda *_: {bench_threads.RATE: 5.0, "idle": 0.0}, None)
    cell = bench_threads.measure(contestants, bench_threads.RATE, load, argparse.Namespace(quick=True, pairs=1))
    assert (cell["ratio"], cell["details"]) == (1, {"idle": {"skein": 0, "redis": 0}})


def test_the_sweep_ends_at_the_number_of_cores() -> None:
    assert [bench_cores.sweep(cores) for cores in (2, 12)] == [[1, 2], [1, 2, 4, 8, 12]]
