"""ops/bench hitrate: how many reads a cache answers at equal resident memory, before and after a failover.

The client reads keys and writes those that it misses. All servers get the same requests in step, because LRU clocks
count seconds: a cache that is asked more slowly tells its keys apart better.
"""

import argparse
import contextlib
import itertools
import os
import random
import resource
import tempfile
from collections.abc import Iterator, Sequence

from benchmarks import bench_peers, servers
from benchmarks.bench_peers import Row

MIB = 1 << 20
RESIDENT = 256 * MIB
POLICIES = ("allkeys-lru", "allkeys-lfu")
ZIPF_EXPONENT = 0.99
RESIDENT_BYTES_PER_KEY = 100  # of the key space, so about a sixth of it fits
VALUES = [b"$%d\r\n%s\r\n" % (size, b"v" * size) for size in range(50, 1000, 7)]
BATCH = 500
# A cycle is a scan of new keys, then four times as many Zipf reads: one for every 10 keys of the key space.
WARM_CYCLES, MEASURED_CYCLES = 10, 3
FIGURES = {"steady": "hits, %", "failover": "hits after a failover, %", "resident": "resident MiB",
           "resident_failover": "resident MiB after it", "resident_files": "of that, program and libraries"}


def names() -> set[str]:
    return {policy.upper() for policy in POLICIES}


def resident_files(server: servers.Server) -> int:
    assert server.process is not None
    with open("/proc/%d/statm" % server.process.pid, encoding="ascii") as file:
        return int(file.read().split()[2]) * resource.getpagesize()


class Cache:
    """A primary with a replica."""

    def __init__(self, primary: servers.Server, replica: servers.Server, stack: contextlib.ExitStack) -> None:
        self.server, self.replica, self.stack = primary, replica, stack
        self.client = stack.enter_context(primary.client(60))
        replica.call("REPLICAOF", "127.0.0.1", primary.port)
        replica.await_condition(lambda: replica.info("replication")["master_link_status"] == "up", "has no link")

    def read(self, keys: Sequence[int], request: bytes) -> int:
        """Returns the number of hits."""
        self.client.send_raw(request)
        replies = b""
        while replies.count(b"\n") < len(keys):
            data = self.client.socket.recv(1 << 16)
            if not data or b"-" in data:
                raise RuntimeError("%s refused a read: %r" % (self.server.name, data[:200]))
            replies += data
        missed = [key for key, reply in zip(keys, replies.split()) if reply == b":0"]
        self.client.send_raw(b"".join(b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n%s" % (key, VALUES[key % len(VALUES)])
                                      for key in dict.fromkeys(missed)))
        left = len(b"+OK\r\n") * len(set(missed))
        while left:
            data = self.client.socket.recv(left)
            if not data or b"-" in data:
                raise RuntimeError("%s refused a write: %r" % (self.server.name, data[:200]))
            left -= len(data)
        return len(keys) - len(missed)

    def approach(self, resident: int) -> None:
        """Moves maxmemory of a full cache toward the value at which it takes so much resident memory."""
        if self.server.info("stats")["evicted_keys"] == "0":
            return
        limit = int(self.server.info("memory")["maxmemory"]) + (resident - self.server.memory()) * 3 // 4
        for server in (self.server, self.replica):
            server.call("CONFIG", "SET", "maxmemory", limit)
        self.server.call("CONFIG", "RESETSTAT")

    def fail_over(self) -> None:
        if self.client.call("WAIT", 1, 30000) != 1:
            raise RuntimeError("the replica of %s does not catch up" % self.server.name)
        self.server.kill()
        self.server = self.replica
        self.client = self.stack.enter_context(self.server.client(60))
        self.client.call("REPLICAOF", "NO", "ONE")
        self.server.await_condition(lambda: self.client.call("DEL", "ready") == 0, "takes no writes")


def cycles(caches: Sequence[Cache], keys: int, seed: int) -> Iterator[list[float]]:
    """Runs one cycle at a time, and yields the percentage of its Zipf reads that each cache has answered."""
    dice, scanned = random.Random(seed), itertools.count(keys + 1)
    batches, power = keys // 10 // BATCH, 1 - ZIPF_EXPONENT
    span = keys ** power - 1

    def read(batch: list[int]) -> list[int]:
        # STRLEN counts as a use like GET, and spares the client the values.
        request = b"".join(b"*2\r\n$6\r\nSTRLEN\r\n$16\r\nkey:%012d\r\n" % key for key in batch)
        return [cache.read(batch, request) for cache in caches]

    while True:
        for _ in range(batches // 4):
            read(list(itertools.islice(scanned, BATCH)))
        hits = [read([int((1 + span * dice.random()) ** (1 / power)) for _ in range(BATCH)]) for _ in range(batches)]
        yield [100 * sum(own) / (batches * BATCH) for own in zip(*hits)]


def one_round(policy: str, seed: int, options: argparse.Namespace) -> dict[str, Row]:
    resident = RESIDENT // (2 if options.quick else 1)
    shared = {"cluster-enabled": "no", "maxmemory": resident * 2 // 3, "maxmemory-policy": policy,
              "repl-backlog-size": "1mb"}
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, contextlib.ExitStack() as stack:
        primaries, replicas = (stack.enter_context(bench_peers.running(bench_peers.contestants(
            os.path.join(folder, role), (0, 1), options, shared, peer={"repl-diskless-sync-delay": 0})))
            for role in ("primary", "replica"))
        caches = [Cache(primary, replica, stack) for primary, replica in zip(primaries, replicas)]
        load = cycles(caches, resident // RESIDENT_BYTES_PER_KEY, seed)
        rows: dict[str, Row] = {server.name: {} for server in primaries}

        def measure(hits: str, memory: str) -> None:
            for cache, rates in zip(caches, zip(*itertools.islice(load, MEASURED_CYCLES))):
                rows[cache.server.name].update({hits: sum(rates) / len(rates), memory: cache.server.memory() / MIB})

        for _ in itertools.islice(load, WARM_CYCLES):
            for cache in caches:
                cache.approach(resident)
        measure("steady", "resident")
        for cache in caches:
            cache.fail_over()
        measure("failover", "resident_failover")
        for cache in caches:
            rows[cache.server.name]["resident_files"] = resident_files(cache.server) / MIB
    return rows


def hit_rate(options: argparse.Namespace) -> Row:
    results: list[Row] = []
    for policy in POLICIES:
        if options.only and policy.upper() not in options.only:
            continue
        rounds = [one_round(policy, seed, options) for seed in range(options.pairs)]
        runs = {name: [rows[name] for rows in rounds] for name in rounds[0]}
        compared = {figure: bench_peers.compare_figure(runs, figure, not figure.startswith("resident"))
                    for figure in FIGURES}
        results.append({"policy": policy, **compared})
        if not options.json:
            bench_peers.show_head(policy, compared["steady"])
            for figure, label in FIGURES.items():
                bench_peers.show(label, compared[figure])
    return {"hitrate": results}
