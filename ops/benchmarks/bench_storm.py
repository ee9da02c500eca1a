"""ops/bench storm: whether clients and heartbeats feel a storm on the cluster bus, and what its workers bring them."""

import argparse
import csv
import io
import json
import os
import pathlib
import statistics
import subprocess
import tempfile
import time

import resp
import terminal
from benchmarks import servers
from toolchain import bazel

LOOP_CORE, OTHER_CORE = 0, 1
PEERS = 2
PIPELINE = 16
GOAL_CPU, GOAL_WAIT_MS = 1.05, 50
# A second: heartbeats, published messages, and new links, each of which takes a TLS handshake.
STORMS = {"calm": (200, 0, 0), "storm": (40000, 10000, 0), "dials": (2000, 0, 400)}
SETTINGS = ("0", "auto")


def certificates(folder: str) -> list[str]:
    """Files of a certificate, its key, and the authority: one for all nodes."""
    cert, key = os.path.join(folder, "node.crt"), os.path.join(folder, "node.key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", cert, "-days",
                    "2", "-subj", "/CN=skein-bench"], check=True, stdin=subprocess.DEVNULL, capture_output=True)
    return [cert, key, cert]


class Peers:
    """bus/runtime:storm_peers, joined to a server; every line said to it is answered by at most one."""

    def __init__(self, server: servers.Server, folder: str, trust: list[str]) -> None:
        if os.environ.get("SKEIN_STORM_PEERS"):
            binary = os.environ["SKEIN_STORM_PEERS"]
        else:
            if bazel.build("-c", "opt", "//bus/runtime:storm_peers") != 0:
                raise RuntimeError("the build failed")
            binary = str(pathlib.Path(bazel.query("info", "-c", "opt", "bazel-bin")[0]) / "bus/runtime/storm_peers")
        os.makedirs(folder)
        self.process = subprocess.Popen(
            ["taskset", "-c", str(OTHER_CORE), binary, "127.0.0.1", str(server.port + 10000), str(PEERS), folder,
             *trust],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        if self._answer() != "ready\n":
            raise RuntimeError("the peers do not join")

    def _answer(self) -> str:
        assert self.process.stdout is not None
        return self.process.stdout.readline()

    def say(self, words: str) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(words + "\n")
        self.process.stdin.flush()

    def report(self) -> dict[str, float]:
        self.say("report")
        report: dict[str, float] = json.loads(self._answer())
        return report

    def __enter__(self) -> "Peers":
        return self

    def __exit__(self, *unused: object) -> None:
        if self.process.poll() is None:
            try:
                self.say("end")
                self.process.wait(20)
            except (OSError, subprocess.TimeoutExpired):
                self.process.kill()
                self.process.wait(20)


def place(server: servers.Server) -> None:
    """Loops on a core of their own; every other thread on the other, beside peers and client."""
    for task in os.listdir("/proc/%d/task" % server.process.pid):
        try:
            with open("/proc/%d/task/%s/comm" % (server.process.pid, task), encoding="ascii") as file:
                name = file.read().strip()
            os.sched_setaffinity(int(task), {LOOP_CORE if name.startswith("loop-") else OTHER_CORE})
        except (FileNotFoundError, ProcessLookupError):
            pass  # a worker that has gone meanwhile


def settle(peers: Peers) -> None:
    """Until what an earlier storm has left is done: links that were dialled and not yet served."""
    for _ in range(50):
        time.sleep(0.2)
        if peers.report()["handshakes"] == 0:
            return


def bus_cpu(server: servers.Server) -> float:
    """Seconds of CPU of the bus thread and its workers, of those that have gone, too."""
    with open("/proc/%d/stat" % server.process.pid, encoding="ascii") as file:
        ticks = file.read().rsplit(")", 1)[1].split()[11:13]
    total = sum(int(part) for part in ticks) / os.sysconf("SC_CLK_TCK")
    return total - sum(cpu for name, cpu in server.cpu_by_thread().items() if not name.startswith("bus"))


def handshake_rate(peers: Peers, report: dict[str, float]) -> float:
    """On a busy machine, a quick run can end before the first handshake. The interval is then extended to it."""
    seconds = report["seconds"]
    while report["handshakes"] == 0 and seconds < 30:
        # One link at a time: concurrent handshakes can delay each other until all of them time out.
        peers.say("storm 0 0 10")
        time.sleep(0.2)
        report = peers.report()
        seconds += report["seconds"]
    return report["handshakes"] / seconds


def one_run(server: servers.Server, peers: Peers, setting: str, weather: str,
            options: argparse.Namespace) -> dict[str, float]:
    """A run of redis-benchmark, with bus-io-threads as `setting` says and a storm or none."""
    server.call("CONFIG", "SET", "bus-io-threads", setting)
    settle(peers)
    peers.say("storm %d %d %d" % STORMS[weather])
    place(server)
    peers.report()
    before, bus_before = server.cpu_by_thread(), bus_cpu(server)
    requests = options.storm_requests
    done = subprocess.run(
        ["taskset", "-c", str(OTHER_CORE), "redis-benchmark", "-p", str(server.port), "-t", "get", "-n", str(requests),
         "-P", str(PIPELINE), "-c", str(options.clients), "-d", "16", "-r", str(options.keys), "--csv"],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=600, check=False)
    after, bus_after = server.cpu_by_thread(), bus_cpu(server)
    report = peers.report()
    handshakes = handshake_rate(peers, report) if weather == "dials" else report["handshakes"] / report["seconds"]
    info = dict(line.split(":", 1) for line in server.call("CLUSTER", "INFO").decode().split("\r\n") if line)
    peers.say("storm 0 0 0")
    rows = list(csv.DictReader(io.StringIO(done.stdout)))
    if done.returncode != 0 or len(rows) != 1:
        raise RuntimeError("redis-benchmark failed:\n%s%s" % (done.stdout, done.stderr))
    seconds = report["seconds"]
    # Each published message comes from its peer to the server; heartbeats as they were sent.
    return {"ops_per_second": float(rows[0]["rps"]), "p99_ms": float(rows[0]["p99_latency_ms"]),
            "loop_us_per_op": (after["loop"] - before["loop"]) * 1e6 / requests,
            "bus_share": max(bus_after - bus_before, 0) / seconds,
            "messages_per_second": (report["heartbeats"] + report["publishes"]) / seconds,
            "handshakes_per_second": handshakes, "workers": int(info["cluster_bus_io_threads"]),
            "answer_p50_ms": report["p50_us"] / 1e3, "answer_p99_ms": report["p99_us"] / 1e3,
            "answer_max_ms": report["max_us"] / 1e3, "unanswered": report["heartbeats"] - report["answers"]}


def middle(rows: list[dict[str, float]]) -> dict[str, float]:
    return {name: statistics.median(row[name] for row in rows) for name in rows[0]}


def show(result: dict[str, object], runs: dict[str, list[dict[str, float]]]) -> None:
    terminal.say()
    terminal.say(terminal.paint("  bus-io-threads %-5s %10s %10s %11s %7s %8s   %s" % (
        result["bus_io_threads"], "messages/s", "new links/s", "loop µs/op", "p99 ms", "workers",
        "heartbeats answered, ms: p50, p99, longest"), "bold"))
    for weather, rows in runs.items():
        row = middle(rows)
        terminal.say("  %-20s %10s %11s %11.4f %7.2f %8d   %.2f  %.2f  %.2f   the bus: %d %% of a core" % (
            weather, terminal.count(row["messages_per_second"]), terminal.count(row["handshakes_per_second"]),
            row["loop_us_per_op"], row["p99_ms"], row["workers"], row["answer_p50_ms"], row["answer_p99_ms"],
            max(run["answer_max_ms"] for run in rows), 100 * row["bus_share"]))
    ratio, worst = result["loop_cpu_ratio"], result["answer_worst_ms"]
    assert isinstance(ratio, float) and isinstance(worst, float)
    terminal.say("  loop CPU time an operation, storm to calm: %s (goal %.2f); longest answer in the storm %s" % (
        terminal.paint("x%.3f" % ratio, "green" if ratio <= GOAL_CPU else "yellow"), GOAL_CPU,
        terminal.paint("%.1f ms" % worst, "green" if worst <= GOAL_WAIT_MS else "yellow")))


def storm(options: argparse.Namespace) -> dict[str, object]:
    options.storm_requests = 500000 if options.quick else 3000000
    runs: dict[str, dict[str, list[dict[str, float]]]] = {
        setting: {weather: [] for weather in STORMS} for setting in SETTINGS}
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder:
        trust = certificates(folder)
        directives = dict(zip(("tls-cert-file", "tls-key-file", "tls-ca-cert-file"), trust))
        with servers.Server("skein", os.path.join(folder, "skein"), {LOOP_CORE, OTHER_CORE},
                            {"client-loops": 1, "storage-shards": 1, "tls-cluster": "yes", **directives}) as server:
            server.fill(0, options.keys)
            with Peers(server, os.path.join(folder, "peers"), trust) as peers, resp.Client(server.port) as subscriber:
                # The messages must cross the bus, although nobody receives them.
                subscriber.call("PSUBSCRIBE", "storm?")
                one_run(server, peers, SETTINGS[0], "calm", options)
                # In pairs, so that what the machine does otherwise meets both settings alike.
                for _ in range(options.pairs):
                    for weather in STORMS:
                        for setting in SETTINGS:
                            runs[setting][weather].append(one_run(server, peers, setting, weather, options))
    results = []
    for setting in SETTINGS:
        rows = {weather: middle(found) for weather, found in runs[setting].items()}
        results.append({
            "bus_io_threads": setting, **rows,
            "loop_cpu_ratio": rows["storm"]["loop_us_per_op"] / rows["calm"]["loop_us_per_op"],
            "answer_worst_ms": max(run["answer_max_ms"] for run in runs[setting]["storm"]), "runs": runs[setting]})
    # Below 1: auto is better than 0.
    ratios = {weather: {name: statistics.median(
        auto[name] / max(none[name], 1e-9) for auto, none in zip(runs["auto"][weather], runs["0"][weather]))
        for name in ("p99_ms", "answer_p50_ms", "answer_p99_ms", "answer_max_ms")} for weather in STORMS}
    if not options.json:
        for result in results:
            show(result, runs[str(result["bus_io_threads"])])
        terminal.say()
        terminal.say(terminal.paint(
            "  auto to 0, in pairs       clients' p99   heartbeats answered: p50, p99, longest", "bold"))
        for weather, row in ratios.items():
            terminal.say("  %-24s  x%-12.2f  x%.2f  x%.2f  x%.2f" % (
                weather, row["p99_ms"], row["answer_p50_ms"], row["answer_p99_ms"], row["answer_max_ms"]))
        terminal.say()
        beats, publishes, _ = STORMS["storm"]
        for line in (
                "%d members of one node, with TLS. GET, pipeline %d." % (PEERS, PIPELINE),
                "storm: %s heartbeats and %s published messages a second. dials: up to %s new links a second,"
                % (terminal.count(beats), terminal.count(publishes), terminal.count(STORMS["dials"][2])),
                "in bursts, with TLS. The loop has core %d; all else shares core %d: the bus, its workers, the peers,"
                % (LOOP_CORE, OTHER_CORE),
                "redis-benchmark, whose rate and p99 feel that. The loop's CPU time an operation does not, and is what",
                "the bus may not change"):
            terminal.say("  " + line)
    return {"storm": results, "storm_auto_to_0": ratios}
