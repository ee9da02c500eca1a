"""ops/bench json: documents and Bloom filters in Skein, as a multiple of what strings cost in Redis."""

import argparse
import json
import statistics
import tempfile
from typing import Any, Callable, Iterator

import terminal
from benchmarks import bench_commands, bench_peers, servers
from benchmarks.bench_peers import Row

PIPELINE = 32
REQUESTS = 640000
KEYS = 20000


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


ORDER = {
    "id": 1048576, "created": "2026-03-14T09:26:53Z",
    "customer": {"name": "Ada-Example", "email": "ada@example.com", "city": "Rotterdam", "postcode": "3011",
                 "vip": True},
    "items": [{"sku": "SKU-%05d" % (i * 7919), "title": "Stainless-steel-part-%d" % i, "quantity": i + 1,
               "price": round(4.99 + 3 * i, 2), "gift": False} for i in range(9)],
    "total": 944.55, "status": "paid",
}
DOCUMENT = compact(ORDER)
SET, GET = "SET key:N " + DOCUMENT, "GET key:N"
SET_ROOT = "JSON.SET key:N $ " + DOCUMENT

# Label, Skein's command, Redis's command. N is a random number.
COMMANDS = [
    ("JSON.SET of the root", SET_ROOT, SET),
    ("JSON.GET of the root", "JSON.GET key:N $", GET),
    ("JSON.GET of a nested member", "JSON.GET key:N $.items[4].price", GET),
    ("JSON.GET of the last member", "JSON.GET key:N $.status", GET),
    ("JSON.SET of a nested member", "JSON.SET key:N $.items[4].quantity 7", SET),
    ("JSON.SET of the last member", 'JSON.SET key:N $.status "sent"', SET),
    ("JSON.NUMINCRBY", "JSON.NUMINCRBY key:N $.items[4].quantity 1", SET),
    ("JSON.GET with a filter", "JSON.GET key:N $.items[?(@.price>25)].sku", GET),
    ("BF.ADD / small SET", "BF.ADD filter item:N", "SET small:N value"),
    ("BF.EXISTS / small GET", "BF.EXISTS filter item:N", "GET small:N"),
]

# Label, items in 100 KB, a document of so many items, a write to a random one.
SHAPES: list[tuple[str, int, Callable[[int], Any], str]] = [
    ("array of orders", 100, lambda count: [ORDER] * count, "JSON.SET %s $[__rand_int__].items[4].quantity 7"),
    ("wide object", 5000, lambda count: {"m%012d" % i: 100 for i in range(count)}, "JSON.SET %s $.m__rand_int__ 777"),
]

Load = tuple[servers.Server, str, int]  # the command, and the range of its random numbers


def cpu_time(load: Load, options: argparse.Namespace) -> float:
    """Microseconds per request."""
    server, command, among = load
    requests = REQUESTS // (8 if options.quick else 1)
    errors, before = server.info("errorstats"), server.cpu()
    bench_commands.benchmark(server, command, PIPELINE, requests, among, options.clients)
    if server.info("errorstats") != errors:
        raise RuntimeError("%s answers with errors: %s" % (server.name, server.info("errorstats")))
    return float(server.cpu() - before) * 1e6 / requests


def bytes_per_key(server: servers.Server, command: str) -> float:
    before = server.used_memory()
    server.write(0, KEYS, *bench_commands.random_words(command))
    return float(server.used_memory() - before) / KEYS


def summary(label: str, pairs: list[tuple[float, float]]) -> Row:
    multiples = [cost / baseline for cost, baseline in pairs]
    low, high = bench_peers.interval(multiples)
    cost, baseline = map(statistics.median, zip(*pairs))
    return {"label": label, "cost": cost, "baseline": baseline, "multiple": statistics.median(multiples),
            "low": low, "high": high}


def measure(skein: servers.Server, redis: servers.Server, options: argparse.Namespace) -> Iterator[Row]:
    def compare(label: str, load: Load, baseline: Load) -> Row:
        return summary(label, [(cpu_time(load, options), cpu_time(baseline, options)) for _ in range(options.pairs)])

    yield summary("bytes per key", [(bytes_per_key(skein, SET_ROOT), bytes_per_key(redis, SET))])
    skein.call("BF.RESERVE", "filter", 0.01, options.keys)
    for label, ours, theirs in COMMANDS:
        among = options.keys if ours.startswith("BF.") else KEYS
        yield compare(label, (skein, ours, among), (redis, theirs, among))
    for label, count, make, command in SHAPES:
        skein.call("JSON.SET", "small", "$", compact(make(count)))
        skein.call("JSON.SET", "large", "$", compact(make(100 * count)))
        yield compare("one write, 10 MB / 100 KB: " + label,
                      (skein, command % "large", 100 * count), (skein, command % "small", count))


def documents(options: argparse.Namespace) -> Row:
    rows: list[Row] = []
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, bench_peers.running(
            bench_peers.contestants(folder, bench_commands.SERVER_CORE, options)[:2]) as (skein, redis):
        if not options.json:
            heading = "  %-44s%10s%10s   multiple" % ("CPU µs per request", "cost", "baseline")
            terminal.say(terminal.paint(heading, "bold"))
        for row in measure(skein, redis, options):
            rows.append(row)
            if not options.json:
                terminal.say("  %(label)-44s%(cost)10.2f%(baseline)10.2f   %(multiple).2f (%(low).2f to %(high).2f)"
                             % row)
    if not options.json:
        bench_peers.show_notes("The baseline is SET or GET of the same %d bytes in Redis, unless the row names another."
                               % len(DOCUMENT), "A lower multiple is better.")
    return {"json": rows}
