"""ops/up --demo: a primary is killed under load; shows second by second what the clients saw, and counts what was lost."""

import collections
import contextlib
import dataclasses
import json
import logging
import random
import signal
import subprocess
import sys
import threading
import time
from typing import Any

import redis

import process
import terminal
from local_cluster import cluster
from local_cluster.load import client_name, connect, disconnect

WRITERS = 4
CALM = 4  # seconds before the kill, and after everything is served again
PATIENCE = 60  # seconds until a replica must have taken over
PREFIX = "skein-demo:"
KEPT_SECONDS = 600
CLIENT_ERRORS = (redis.RedisError, redis.exceptions.RedisClusterException, OSError)


@dataclasses.dataclass
class Second:
    writes: int = 0
    errors: int = 0
    slowest: float = 0.0
    words: set = dataclasses.field(default_factory=set)


class Load:
    """Clients that write one key after the other, each waiting for its answer, as long as they are let."""

    def __init__(self, plan):
        self.plan = plan
        self.begun = time.monotonic()
        self.seconds = collections.defaultdict(Second)
        self.acknowledged = [{} for _ in range(WRITERS)]
        self.last_error = self.begun
        self._stop = threading.Event()
        self._lock = threading.Lock()
        self._threads = [threading.Thread(target=self._write, args=(index,), daemon=True) for index in range(WRITERS)]
        for thread in self._threads:
            thread.start()

    def _client(self):
        client = connect(self.plan, 2)
        if self.plan.quorum and not self.plan.unsharded:
            # By default it retries a dead node for a second, which is longer than the failover takes.
            client.RedisClusterRequestTTL = 1
        return client

    def _refreshed(self, client: Any) -> Any:
        """The client with a new map of the slots, which is much faster than a new client; or None."""
        if client and self.plan.quorum and not self.plan.unsharded:
            with contextlib.suppress(*CLIENT_ERRORS):
                client.nodes_manager.initialize()
                return client
        return None

    def _write(self, index):
        client, error, number = None, None, 0
        chance = random.Random(index)
        while not self._stop.is_set():
            before = time.monotonic()
            key, value = "%s%d:%d" % (PREFIX, index, chance.randrange(1 << 30)), "value-%d" % number
            number += 1
            if error is not None:
                client, error = self._refreshed(client), None
            try:
                client = client or self._client()
                client.set(key, value, ex=KEPT_SECONDS)
                self.acknowledged[index][key] = value
            except CLIENT_ERRORS as problem:
                error = str(problem).replace("TTL exhausted.", "the primary is down or has changed")
                self._stop.wait(0.05)
            after = time.monotonic()
            with self._lock:
                second = self.seconds[int(after - self.begun)]
                second.slowest = max(second.slowest, after - before)
                if error is None:
                    second.writes += 1
                else:
                    second.errors += 1
                    second.words.add(error.split("\n")[0][:60])
                    self.last_error = after

    def end(self):
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def missing(self):
        """How many acknowledged writes cannot be read, and how many there were."""
        client = connect(self.plan, 2)
        missing = total = 0
        for kept in self.acknowledged:
            for key, value in kept.items():
                total += 1
                missing += client.get(key) != value.encode()
        disconnect(client)
        return missing, total


def _print_seconds(load, printed, until, note):
    while printed < until:
        with load._lock:  # pylint: disable=protected-access
            second = load.seconds[printed]
            words = "; ".join(sorted(second.words))
        terminal.say("  %4d s  %8s written  %5s failed  slowest %6.0f ms  %s%s" % (
            printed, terminal.count(second.writes), terminal.count(second.errors), second.slowest * 1000,
            note.pop(printed, ""), words))
        printed += 1
    return printed


def _nodes_up(plan: cluster.Plan) -> dict[int, dict[str, Any]]:
    """What `skein-admin status` says of the nodes that are up, by port."""
    done = subprocess.run([*cluster.status_command(plan), "--json"], stdout=subprocess.PIPE, check=False)
    if not done.stdout:
        raise cluster.Problem("skein-admin status failed with exit code %d" % done.returncode)
    return {int(node["address"].rpartition(":")[2]): node for node in json.loads(done.stdout)["nodes"]
            if node["state"] == "up"}


def _taken_over(plan, victim, slots):
    """The port of the node that now serves what the victim served."""
    return next((port for port, node in _nodes_up(plan).items()
                 if port != victim and any(bounds in slots for bounds in node["slots"])), None)


def _fail_over(plan: cluster.Plan) -> int | None:
    """Kills the primary of the first shard. Returns its port if a replica has taken over."""
    nodes = _nodes_up(plan)
    followed = {node["primary_id"] for node in nodes.values() if node.get("following")}
    victim = next((port for port, node in nodes.items() if node["role"] == "primary" and node["id"] in followed), None)
    if victim is None:
        raise cluster.Problem("no primary has a replica that follows it; start with ops/up --replicas 1")
    terminal.say("  %d clients write, each one key at a time (%s); then the primary at port %d "
                 "is killed (SIGKILL)" % (WRITERS, client_name(plan), victim))
    # python3-redis tells of each node that it cannot reach, and trips over those when it drops them.
    logging.getLogger("redis").setLevel(logging.CRITICAL)
    logging.getLogger("redis.cluster").setLevel(logging.CRITICAL)
    sys.unraisablehook = lambda unraisable: None
    load = Load(plan)
    printed, note = 0, {}
    killed = heir = taken = None
    end = load.begun + CALM + PATIENCE
    while time.monotonic() < end:
        time.sleep(0.1)
        now = time.monotonic()
        if killed is None and now >= load.begun + CALM:
            with process.Handle(process.read_pid_file(cluster.pid_file(victim))) as handle:
                handle.signal(signal.SIGKILL)
            killed = now
            note[int(now - load.begun)] = "killed. "
        if killed is not None and heir is None:
            heir = _taken_over(plan, victim, nodes[victim]["slots"])
            if heir is not None:
                taken = time.monotonic()
                second = int(taken - load.begun)
                note[second] = note.get(second, "") + "%d has taken over. " % heir
                end = taken + CALM
        printed = _print_seconds(load, printed, int(now - load.begun), note)
    load.end()
    terminal.say()
    if killed is None or taken is None:
        terminal.say("  no replica has taken over within %d s" % PATIENCE)
        return None
    terminal.say("  %s took over %.1f s after the kill; the last failed write came %.1f s after it"
                 % (heir, taken - killed, max(0.0, load.last_error - killed)))
    missing, total = load.missing()
    terminal.say("  %s writes were acknowledged; %s of them cannot be read%s" % (
        terminal.count(total), terminal.count(missing),
        ": no replica had them yet" if missing else ""))
    return victim


def _restart(plan: cluster.Plan, victim: int) -> None:
    with terminal.Step("starting the killed node again, as a replica"):
        cluster.start_node(plan, victim)
        cluster.await_ok(plan)
        cluster.await_replicas(plan)
        cluster.await_quorum(plan)


def run(plan: cluster.Plan) -> bool:
    """Kills a primary, waits for its replica, and restarts it. Returns whether all went well."""
    if victim := _fail_over(plan):
        _restart(plan, victim)
    return bool(victim)
