"""ops/bench expiry: how soon expired keys are deleted and announced, among many keys with a longer TTL."""

import argparse
import tempfile
import time

import resp
import terminal
from benchmarks import bench_peers, servers
from benchmarks.bench_peers import Row

CHANNEL = "__keyevent@0__:expired"
SERVER_CORE = 0


def measure(server: servers.Server, keys: int, seconds: float) -> Row:
    due = keys // 10
    began = time.time()
    server.write(0, keys, "SET", "key:__rand_int__", "value", "EX", 86400)
    expires_at = time.time() + (time.time() - began) / 4 + 0.5
    message_bytes = len(resp.encode("message", CHANNEL, "due:__rand_int__"))
    with resp.Client(server.port, timeout=60) as subscriber:
        subscriber.call("SUBSCRIBE", CHANNEL)
        server.write(0, due, "SET", "due:__rand_int__", "value", "PXAT", int(expires_at * 1000))
        if time.time() > expires_at:
            raise RuntimeError("keys expired before all were written: run this on an idle machine")
        time.sleep(max(0, expires_at - time.time()))
        cpu, received = server.cpu(), 0
        while received < due * message_bytes and time.time() < expires_at + seconds:
            if subscriber.readable(0.05):
                received += len(subscriber.socket.recv(1 << 20))
    return {"server": server.name, "due": due, "announced": received // message_bytes,
            "seconds": time.time() - expires_at, "cpu_seconds": server.cpu() - cpu,
            "deleted": keys + due - server.call("DBSIZE")}


def expiry(options: argparse.Namespace) -> Row:
    results = []
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder:
        for server in bench_peers.contestants(folder, SERVER_CORE, options, {"notify-keyspace-events": "Ex"}):
            with bench_peers.running([server]):
                results.append(measure(server, options.expiry_keys, 10 / (8 if options.quick else 1)))
            if not options.json:
                terminal.say("  {server:8} of {due:,} expired keys, {deleted:,} deleted and {announced:,} announced "
                             "after {seconds:.1f} s, with {cpu_seconds:.2f} s of CPU time".format(**results[-1]))
    return {"expiry": results}
