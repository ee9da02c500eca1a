"""Every command of the README and the pages under docs/ is run as it stands there, but for ports and folders of this
test's own."""

import contextlib
import json
import os
import pathlib
import random
import re
import shlex
import subprocess
import urllib.request
from typing import Any, Callable, Iterator

import pytest

import process
import resp
from benchmarks import bench_commands, bench_flood, bench_latency, bench_quorum, bench_replay, bench_traffic, servers
from conftest import skein_only
from support import harness
from support.waits import poll_until
from test_runner import links

PAGES = [harness.ROOT / "README.md", *sorted((harness.ROOT / "docs").glob("*.md"))]
Ops = Callable[..., tuple[int, str]]


def blocks(page: pathlib.Path, kind: str) -> list[str]:
    return re.findall(r"^```%s\n(.*?)^```" % kind, page.read_text(encoding="utf-8"), re.S | re.M)


def commands(page: pathlib.Path) -> list[str]:
    """What stands in the page's ```sh blocks, without comments: each as many lines as bash needs for a whole one."""
    found = []
    for block in blocks(page, "sh"):
        command = ""
        for line in block.replace("\\\n", "").splitlines():
            command += re.sub(r"(^|\s+)#\s.*$", "", line)
            if not command:
                continue
            if subprocess.run(["bash", "-nc", command], stderr=subprocess.DEVNULL, check=False).returncode == 0:
                found.append(command)
                command = ""
            else:
                command += "\n"
        assert not command, "%s: this does not end: %s" % (page, command)
    return found


def lines_of(script: str) -> list[list[str]]:
    """All commands that run `script`, as words."""
    return [shlex.split(command) for page in PAGES for command in commands(page) if command.split()[0] == script]


# Not run here: ops/test runs this very test, ops/install changes the machine, the others take minutes
# or hours as they stand there and have tests of their own below.
ELSEWHERE = ("ops/test", "ops/install", "ops/bench", "tests/crash/run", "tests/cluster/run", "tests/sim/run",
             "tests/failover/run", "tests/chaos/run", "tests/chaos/campaign", "skein-chaos")


def free_ports(count: int) -> int:
    """The first of so many in a row, each with its bus port and, behind those, one for HTTP."""
    return harness.ports.reserve(2 * count)


@skein_only
@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_L46_the_commands_of_the_pages_work(tmp_path: pathlib.Path, page: pathlib.Path) -> None:
    port = free_ports(6)
    binary_folder = tmp_path / "bin"
    binary_folder.mkdir()
    (binary_folder / "skein-node").symlink_to(harness.BINARY)
    (binary_folder / "skein-admin").symlink_to(harness.admin_binary())
    environment = dict(environment_for(tmp_path), TMPDIR=str(tmp_path),
                       PATH="%s:%s" % (binary_folder, os.environ["PATH"]))
    ran = []
    try:
        for command in commands(page):
            words = command.split()
            if words[0] in ELSEWHERE:
                continue
            assert not re.search(r"\b6379\b", command), "this could reach a server of the user: " + command
            command = re.sub(r"\b70(0[0-9])\b", lambda match: str(port + int(match.group(1))), command)
            command = command.replace("bazel-bin/node/skein-node", shlex.quote(harness.BINARY))
            if words[0] == "ops/up":
                command += " --no-install --port %d" % port
            if "--watch" in words:
                command = "timeout --signal=INT 2 " + command
            done = subprocess.run(["bash", "-ec", command], cwd=harness.ROOT, env=environment, stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
            assert done.returncode == 0 or ("--watch" in words and done.returncode in (124, 130)), "%s:\n%s" % (
                command, done.stdout)
            assert words[0] != "redis-cli" or not re.match(r"(\(error\) )?[A-Z]+ ", done.stdout), done.stdout
            ran.append(words[0])
    finally:
        subprocess.run([str(harness.ROOT / "ops" / "down")], env=environment, stdin=subprocess.DEVNULL,
                       stdout=subprocess.DEVNULL, check=False, timeout=60)
        for step in range(6):  # nodes of a page that did not come to its end
            with contextlib.suppress(OSError), resp.Client(port + step) as client:
                client.send("SHUTDOWN", "NOSAVE", "NOW")
                client.at_end()
    assert page.stem != "README" or "ops/up" in ran and "ops/down" in ran


@skein_only
def test_configurations_of_the_pages_are_taken(tmp_path: pathlib.Path) -> None:
    shown = [text for page in PAGES for text in blocks(page, "conf")]
    assert shown
    for text in shown:
        harness.run([harness.BINARY, "-", "--check-config", "--dir", tmp_path], stdin=None, input=text)


def test_links_that_lead_nowhere_are_found(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What the linters ask of all pages."""
    monkeypatch.setattr(links.bazel, "ROOT", tmp_path)
    (tmp_path / "other.md").write_text("# What `this` is, and why\n```sh\n# no heading\n```\n")
    page = tmp_path / "page.md"
    page.write_text("[a](other.md) [`b`](other.md#what-this-is-and-why) [c](https://example.org) `[d](none)`\n"
                    "[e](gone.md) [f](other.md#no-heading)\n")
    assert links.broken(page) == ["page.md: there is no gone.md", "page.md: other.md#no-heading has no such heading"]


def test_missing_source_paths_are_found(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(links.bazel, "ROOT", tmp_path)
    harness.run(["git", "init", "-q", tmp_path])
    for name in ("bus/link/frame_io.h", "bus/tests/rig.h", "node/main.cc", "ops/up", "ops/ignored.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / ".gitignore").write_text("ignored.py\n")
    present = ["bus/link/", "main.cc", "../bus/link/frame_io.h", "link/frame_io.*", "bus/NAME/*.h", "ops/up --demo",
               "node/main.cc:12"]
    other = ["appendonlydir/copy-id", "JSON.*", "/console.js", "//bus/gone:tests", "s3://bucket/a.py", ".cc"]
    missing = ["bus/gone/", "bus/frame_io.h", "io.h", "../main.cc", "gone_io.*", "tests/rig.h", "ops/ignored.py"]
    page = tmp_path / "node" / "README.md"
    page.write_text("```\n`bus/fenced.h`\n```\n`%s` `sudo ops/gone -v`" % "`, `".join(present + other + missing))
    assert links.broken(page) == ["node/README.md: the source path %s does not exist" % path
                                  for path in [*missing, "ops/gone"]]


def environment_for(tmp_path: pathlib.Path) -> dict[str, str]:
    return dict(os.environ, SKEIN_NODE=harness.BINARY, SKEIN_CLUSTER_DIR=str(tmp_path / "cluster"), NO_COLOR="1")


@pytest.fixture
def ops(tmp_path: pathlib.Path) -> Iterator[Ops]:
    """ops("up", ...) runs a script on a cluster of this test's own; returns (exit code, output)."""
    environment = environment_for(tmp_path)

    def call(name: str, *words: object) -> tuple[int, str]:
        seconds = 1200 if name == "bench" else 300
        # SIGTERM lets the script stop its servers. Python's timeout sends SIGKILL.
        limit = ["timeout", "--foreground", "--verbose", str(seconds)]
        done = subprocess.run([*limit, str(harness.ROOT / "ops" / name), *map(str, words)], env=environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=seconds + 60, check=False)
        return done.returncode, done.stdout

    yield call
    call("down")


@pytest.mark.core
def test_up_status_down(ops: Ops) -> None:
    port = free_ports(8)
    assert ops("status") == (3, "no cluster is running here; ops/up starts one\n")
    assert ops("down") == (0, "there is no cluster of ops/up here\n")
    code, said = ops("up", "--no-install", "--port", port)
    assert code == 0, said
    for words in ("6 of 6 nodes up, 16,384 of 16,384 slots served", "MOVED", "redis-cli -c -p %d" % port, "ops/down",
                  "0-5460", "5 out, 5 in", "replica of %d, 0 B behind, next" % port):
        assert words in said, said
    console = re.findall(r"http://127\.0\.0\.1:\d+", said)[0]
    with urllib.request.urlopen(console + "/cluster.json", timeout=10) as answer:
        assert len(json.load(answer)["nodes"]) == 6
    with urllib.request.urlopen(console, timeout=10) as answer:
        assert answer.headers.get_content_type() == "text/html" and b"<script" in answer.read()
    identity = harness.run(["redis-cli", "-p", port, "CLUSTER", "MYID"]).stdout
    assert harness.run(["redis-cli", "-c", "-p", port, "SET", "mine", "1"]).stdout.strip() == "OK"

    # Run again, it leaves the running cluster as it is.
    code, said = ops("up", "--no-install", "--port", port)
    assert code == 0 and "running already" in said, said
    assert harness.run(["redis-cli", "-p", port, "CLUSTER", "MYID"]).stdout == identity
    code, said = ops("up", "--no-install", "--port", port, "--nodes", 4)
    assert code == 1 and "ops/down" in said

    # A node that dies is told of, and comes back with the next ops/up.
    with resp.Client(port + 1) as client:
        client.send("SHUTDOWN", "NOSAVE")
        client.at_end()
    code, said = ops("status")
    assert code == 1 and "5 of 6 nodes up" in said and "down" in said, said
    code, said = ops("up", "--no-install", "--port", port)
    assert code == 0 and "starting 1 node: %d" % (port + 1) in said, said

    code, said = ops("down")
    assert code == 0 and said.count("stopped") == 6, said
    assert all(harness.ports.is_free(port + step) for step in range(6))
    code, said = ops("up", "--no-install", "--port", port, "--keep-data")
    assert code == 0, said
    assert harness.run(["redis-cli", "-p", port, "CLUSTER", "MYID"]).stdout == identity
    assert harness.run(["redis-cli", "-c", "-p", port, "GET", "mine"]).stdout.strip() == "1"
    ops("down")
    code, said = ops("up", "--no-install", "--port", port, "--nodes", 1, "--replicas", 0)
    assert code == 0 and "1 of 1 nodes up" in said, said
    assert harness.run(["redis-cli", "-c", "-p", port, "GET", "mine"]).stdout.strip() == ""


@skein_only
@pytest.mark.core
@pytest.mark.unsanitized
def test_the_demo_kills_a_primary_and_quorum_loses_no_write(ops: Ops) -> None:
    code, said = ops("up", "--no-install", "--port", free_ports(8), "--write-commit", "quorum", "--demo")
    assert code == 0 and "took over" in said, said
    assert re.search(r" [1-9][\d,]* writes were acknowledged; 0 of them cannot be read", said), said


@skein_only
@pytest.mark.parametrize("mode", ["replica", "quorum"])
def test_up_takes_a_commit_mode(ops: Ops, mode: str) -> None:
    port = free_ports(6)
    up = ("up", "--no-install", "--port", port)
    for more in ((), ("--keep-data",)):
        code, said = ops(*up, "--write-commit", mode, *more)
        assert code == 0, said
        for step in range(6):
            with resp.Client(port + step) as client:
                assert client.call("CONFIG", "GET", "write-commit")[1] == mode.encode()
                if mode == "quorum":
                    assert resp.fields(client.call("CLUSTER", "INFO"))["cluster_quorum_state"] == "on"
        ops("down")
    code, said = ops(*up, "--keep-data")  # A forgotten option must not switch the mode off.
    assert code == 1 and "with --write-commit " + mode in said, said


@skein_only
@pytest.mark.unsanitized
def test_up_unsharded_fails_over_and_keeps_its_data(ops: Ops) -> None:
    port = free_ports(3)
    up = ("up", "--no-install", "--port", port, "--write-commit", "quorum")
    code, said = ops(*up, "--unsharded", "--demo")
    assert code == 0 and "; 0 of them cannot be read" in said and "sentinel  127.0.0.1:%d" % (port + 3) in said, said
    harness.run([*re.findall(r"connect +(.*)", said)[0].split(), "-n", 3, "MSET", "a", 1, "b", 2])
    ops("down")
    code, said = ops(*up, "--keep-data", "--nodes", 1, "--replicas", 2)
    assert code == 1 and "with --unsharded" in said, said
    code, said = ops(*up, "--keep-data", "--unsharded")
    assert code == 0, said
    assert harness.run([*re.findall(r"connect +(.*)", said)[0].split(), "-n", 3, "GET", "b"]).stdout == "2\n"
    assert ops(*up, "--unsharded", "--nodes", 3)[0] == 2


def test_up_prints_one_address_for_all_shards(ops: Ops) -> None:
    code, said = ops("up", "--no-install", "--port", free_ports(3), "--replicas", 0)
    assert code == 0, said
    client = ["redis-cli", "-u", re.findall(r"one URL +(\S+)", said)[0]]
    assert harness.run([*client, "MSET", "a", 1, "b", 2]).stdout == "OK\n"
    assert harness.run([*client, "MGET", "a", "b"]).stdout == "1\n2\n"


def test_up_names_a_busy_port(ops: Ops, make_node: Callable[..., Any]) -> None:
    node = make_node().start()
    code, said = ops("up", "--no-install", "--port", node.port)
    assert code == 1
    assert "port %d" % node.port in said and "pid %d" % node.process.pid in said
    code, said = ops("up", "--no-install", "--port", node.port + 10000, "--nodes", "1")
    assert code == 1 and "port %d" % (node.port + 10000) in said


def test_up_refuses_senseless_numbers(ops: Ops) -> None:
    for words in (("--nodes", "0"), ("--nodes", "many"), ("--port", "60000"), ("--port", "55535", "--nodes", "2")):
        code, said = ops("up", "--no-install", *words)
        assert code == 2 and "usage" in said


def test_install_has_nothing_to_do_twice() -> None:
    """Runs only what looks: a test must not change the machine."""
    done = harness.run([harness.ROOT / "ops" / "install", "check"])
    assert done.stdout == ""


@skein_only
def test_L46_the_crash_matrix_runs_as_the_pages_say(tmp_path: pathlib.Path) -> None:
    lines = lines_of("tests/crash/run")
    assert len(lines) == 2
    for words in lines:
        words[words.index("--rounds") + 1] = "1"
        if "--power-loss" not in words:
            words += ["--cell", "1-always-calm-1"]
        done = subprocess.run(words, cwd=harness.ROOT, env=environment_for(tmp_path), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        assert done.returncode == 0, done.stdout


@skein_only
def test_L46_real_and_simulated_clusters_run_as_the_pages_say(tmp_path: pathlib.Path) -> None:
    for script, rest in (("tests/cluster/run", "--loopback --only kill_a_few"), ("tests/sim/run", ""),
                         ("tests/failover/run", "--rounds 1 --only kill-replica")):
        lines = lines_of(script)
        assert len(lines) == 1
        words = ["4" if word.isdigit() else word for word in lines[0]] + rest.split()
        done = subprocess.run(words, cwd=harness.ROOT, env=environment_for(tmp_path), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        assert done.returncode == 0, done.stdout


@skein_only
def test_every_command_that_bench_measures_succeeds(make_node: Callable[..., Any]) -> None:
    """Its numbers are drawn one by one, as redis-benchmark does."""
    node = make_node(cluster_bootstrap="yes").start()
    node.await_state("ok")
    chance = random.Random(1)

    def drawn(command: str, number: int | None = None) -> list[str]:
        return [re.sub(r"__rand_int__", lambda _: "%012d" % (chance.randrange(9) if number is None else number), word)
                for word in bench_commands.random_words(command)]
    with node.client(timeout=120) as client:
        for group in bench_commands.GROUPS:
            if "{N}" in group.fill:  # commands that are put together elsewhere
                continue
            client.call("FLUSHALL")
            client.pipeline([drawn(group.fill, number) for number in range(1100)])
            for command in group.commands:  # some take away what they find
                if command in bench_replay.NAMES:
                    continue
                replies = client.pipeline([drawn(group.fill, number) for number in range(9)] +
                                          [drawn(command) for _ in range(9)])
                assert not [reply for reply in replies if isinstance(reply, resp.Error)], command


@skein_only
def test_bench_stops_its_servers_on_sigterm(tmp_path: pathlib.Path) -> None:
    command = [str(harness.ROOT / "ops" / "bench"), "throughput", "--no-install", "--quick", "--layouts", "1x1",
               "--pairs", "1", "--keys", "1000"]
    with subprocess.Popen(command, env=environment_for(tmp_path), stdout=subprocess.PIPE, text=True) as bench:
        assert any("client-loops" in line for line in bench.stdout or [])
        children = pathlib.Path("/proc/%d/task/%d/children" % (bench.pid, bench.pid)).read_text("ascii").split()
        bench.terminate()
    assert len(children) >= 3
    poll_until(lambda: not any(process.start_time(int(pid)) for pid in children), 10)


@skein_only
def test_bench_measures_both_servers(ops: Ops) -> None:
    code, said = ops("bench", "--no-install", "--quick", "--json", "--pairs", 1, "--layouts", "1x1", "--pipelines", 16,
                     "--keys", 10000)
    assert code == 0, said
    layout = json.loads(said)["throughput"][0]
    assert [cell["command"] for cell in layout["cells"]] == ["SET", "GET"]
    for cell in layout["cells"]:
        assert cell["cpu_ratio"] > 0 and cell["ops_ratio"] > 0
        assert cell["skein"]["cpu_us_per_op"] > 0 and cell["redis"]["p99_ms"] > 0
        assert cell["valkey"]["p99_ms"] > 0
        for figure in ("ops_per_second", "cpu_us_per_op", "p99_ms"):
            assert list(cell[figure]["medians"]) == ["skein", "redis", "valkey"] and cell[figure]["ratio"] > 0
    code, said = ops("bench", "memory", "--no-install", "--json", "--keys", 50000)
    assert code == 0, said
    memory = json.loads(said)["memory"]
    assert [row["server"] for row in memory] == 19 * ["skein", "redis-server"]
    # What is counted does not hang on the machine; the goal is 70 bytes a key, a little more where the table is small,
    # and 50 for an element of any type.
    assert memory[0]["used_memory_bytes_per_key"] < 100
    for row in memory[2::2]:
        assert next(size for name, size in row.items() if name.startswith("used_memory_bytes_per_")) < 60, row
    for row in memory[::2]:
        assert row["valkey"]["what"] == row["what"] and row["compared"]["used_memory"]["ratio"] > 0
    assert ops("bench", "--no-install", "--pipelines", "3")[0] == 2
    code, said = ops("bench", "commands", "--no-install", "--quick", "--json", "--pairs", 1, "--keys", 10000,
                     "--pipelines", 16, "--only", "hlen,multi")
    assert code == 0, said
    commands = json.loads(said)["commands"]
    assert [cell["command"] for cell in commands] == ["MULTI", "HLEN", "HLEN"]
    assert all(cell["skein_us_per_op"] > 0 and cell["low"] <= cell["ratio"] <= cell["high"] for cell in commands)
    assert all(cell["peer_us_per_op"] == cell["medians"]["redis"] and cell["medians"]["valkey"] > 0
               for cell in commands)
    assert ops("bench", "commands", "--no-install", "--only", "NOSUCH")[0] == 2
    code, said = ops("bench", "storm", "--no-install", "--quick", "--json", "--pairs", 1, "--keys", 50000)
    assert code == 0, said
    result = json.loads(said[said.index("{"):])
    assert [row["bus_io_threads"] for row in result["storm"]] == ["0", "auto"]
    for row in result["storm"]:
        assert row["storm"]["messages_per_second"] > row["calm"]["messages_per_second"]
        assert row["storm"]["answer_p99_ms"] > 0
        assert row["dials"]["handshakes_per_second"] > 0
    assert result["storm_auto_to_0"]["dials"]["answer_p99_ms"] > 0


@skein_only
def test_bench_measures_everyday_loads(ops: Ops, tmp_path: pathlib.Path) -> None:
    servers.built("//node/net:bare_server_bench")  # outside of the time limit
    code, said = ops("bench", "loads", "--no-install", "--quick", "--json", "--pairs", 1,
                     "--only", "tls-get,replica-set,threads-get", "--chart", tmp_path / "loads.svg")
    assert code == 0, said
    said = said[said.index("{\n"):]  # after Bazel's messages
    rows = json.loads(said)["loads"]
    plain = ["skein", "redis", "valkey"]
    assert [row["load"] for row in rows] == ["tls-get", "replica-set", "threads-get"]
    assert all(list(row["defaults"]["p99_ms"]["medians"]) == [*plain, "redis+io", "valkey+io"] for row in rows)
    assert all(list(row["one_loop"]["p99_ms"]["medians"]) == plain for row in rows[:2])
    assert rows[1]["one_loop"]["bare_cpu_us_per_op"] > 0
    counted = [rows[0]["one_loop"], rows[1]["one_loop"], rows[2]["defaults"]]
    assert json.loads(said)["loads_cpu"]["worst"] == min(one["cpu_us_per_op"]["ratio"] for one in counted) > 0
    assert "replica-set" in (tmp_path / "loads.svg").read_text(encoding="utf-8")


@skein_only
def test_bench_measures_the_cost_of_activedefrag(ops: Ops) -> None:
    code, said = ops("bench", "defrag", "--no-install", "--quick", "--json", "--pairs", 1)
    assert code == 0, said
    rows = json.loads(said)["defrag"]
    assert [(row["load"], list(row["medians"])) for row in rows] == [
        (load, ["skein", "without"]) for load in ("set-1k", "evict-set")]
    assert all(row["ratio"] > 0 for row in rows)


@skein_only
def test_bench_measures_failovers(ops: Ops) -> None:
    code, said = ops("bench", "failover", "--no-install", "--json", "--pairs", 1, "--only", "quorum-3,etcd")
    assert code == 0, said
    rows = json.loads(said[said.index("{"):])["failover"]
    assert [row["name"] for row in rows] == ["quorum-3", "etcd"]
    assert all(row["primary frozen"]["median"] > 0.3 for row in rows), "neither can notice silence sooner"


@skein_only
def test_bench_measures_client_libraries(ops: Ops) -> None:
    code, said = ops("bench", "clients", "--no-install", "--json", "--pairs", 1, "--only", "sentinel")
    assert code == 0, said
    rows = {row["name"]: row for row in json.loads(said[said.index("{"):])["clients"]}
    assert {"raw client", "Predis, tuned"} < rows.keys()
    assert rows["redis-py, default"]["Skein frozen"]["runs"] == [None], "it has no timeout"


@skein_only
def test_bench_counts_failovers_over_a_slow_link(ops: Ops) -> None:
    code, said = ops("bench", "steady", "--no-install", "--quick", "--json", "--only", "delay")
    assert code == 0, said
    row, = json.loads(said[said.index("{"):])["steady"]
    assert row["writes"] > 0 and row["longest_pause"] > 0.16, "a write takes a round trip"


@skein_only
def test_bench_measures_idle_clusters(ops: Ops) -> None:
    code, said = ops("bench", "idle", "--no-install", "--quick", "--json", "--pairs", 1)
    assert code == 0, said
    ours, theirs = json.loads(said[said.index("{"):])["idle"]
    assert 0 < ours["kib_per_second"] < 10 and theirs["kib_per_second"] > 0


@skein_only
def test_bench_measures_pubsub(ops: Ops) -> None:
    code, said = ops("bench", "pubsub", "--no-install", "--quick", "--json", "--pairs", 1)
    assert code == 0, said
    result = json.loads(said[said.index("{"):])
    assert len(result["pubsub"]) == 4 and all(row["ratio"] > 0 for row in result["pubsub"].values())
    assert result["pubsub_growth_kib"] < 4096


@skein_only
def test_bench_measures_json(ops: Ops) -> None:
    code, said = ops("bench", "json", "--no-install", "--quick", "--json", "--pairs", 1)
    assert code == 0, said
    rows = json.loads(said)["json"]
    assert rows and all(row["multiple"] > 0 for row in rows)


@skein_only
def test_bench_measures_scaling(ops: Ops) -> None:
    quick = ("bench", "scaling", "--no-install", "--quick", "--pairs", 1, "--keys", 10500)
    code, said = ops(*quick, "--json", "--only", "mix")
    assert code == 0, said
    row, = json.loads(said)["scaling"]
    rates = {name: figures["ops_per_second"] for name, figures in row["medians"].items()}
    assert row["to_two_processes"]["ratio"] == rates["two loops"] / rates["two processes"]
    best = max(rates[peer] for peer in ("redis", "valkey", "redis+io", "valkey+io"))
    assert row["to_peer"]["ratio"] == rates["two loops"] / best
    code, said = ops(*quick, "--only", "zipf,replica", "--against", harness.BINARY)
    assert code == 0 and all(text in said for text in ("zipf", "replica", "one loop ÷ other")), said
    assert ops(*quick, "--only", "lone")[0] == 2


@skein_only
def test_bench_sweeps_cores(ops: Ops, tmp_path: pathlib.Path) -> None:
    code, said = ops("bench", "cores", "--no-install", "--quick", "--json", "--pairs", 1, "--keys", 10000,
                     "--only", "standalone-get", "--loops", 5, "--no-peers", "--chart", tmp_path / "cores.svg")
    assert code == 0, said
    row, = json.loads(said)["cores"]
    assert [(point["loops"], point["generators"]) for point in row["points"]] == [(1, 1), (5, 2)]
    assert "standalone-get" in (tmp_path / "cores.svg").read_text(encoding="utf-8")
    assert ops("bench", "cores", "--no-install", "--loops", 0)[0] == 2
    assert [estimate["serial_share"] > 0 for estimate in row["estimates"]] == [True, True]


@skein_only
def test_bench_measures_latency(ops: Ops) -> None:
    bench_latency.generator()  # built outside of the time limit
    code, said = ops("bench", "latency", "--no-install", "--quick", "--json", "--pairs", 1, "--keys", 10000,
                     "--only", "get", "--rates", 2000)
    assert code == 0, said
    rows = json.loads(said[said.index("{\n"):])["latency"]
    plain = ["skein", "redis", "valkey"]
    assert [list(row["medians"]) for row in rows] == [plain, [*plain, "redis+io", "valkey+io"]]
    assert all(0 < x["p50_us"] < x["p99_us"] <= x["p999_us"] for row in rows for x in row["medians"].values())
    assert ops("bench", "latency", "--no-install", "--rates", 0)[0] == 2


@skein_only
def test_bench_measures_quorum_with_delays(ops: Ops) -> None:
    bench_quorum.generator(), bench_quorum.slow_sync()  # built outside of the time limit
    code, said = ops("bench", "quorum", "--no-install", "--quick", "--json", "--pairs", 1, "--only", "far",
                     "--pipelines", 1, "--clients", 1)
    assert code == 0, said
    p50 = {row["load"]: row["figures"]["p50_us"]["medians"] for row in json.loads(said[said.index("{\n"):])["quorum"]}
    assert list(p50) == [load.title() for load in bench_quorum.LOADS]
    # The delays are lower bounds, whatever the machine does.
    assert min(p50["SET"].values()) > 2500 and p50["GET"]["skein"] > 1500


@skein_only
def test_bench_generators_reject_wrong_replies(tmp_path: pathlib.Path) -> None:
    with servers.Server("skein", tmp_path / "node", os.sched_getaffinity(0), {}, binary=harness.BINARY) as server:
        server.fill(0, 1000, size=17)
        with pytest.raises(RuntimeError, match="unexpected replies"):
            bench_flood.run([server], bench_traffic.gets(1000), 0.01)
        server.call("CONFIG", "SET", "min-replicas-to-write", 1)
        with pytest.raises(RuntimeError, match="answers with errors.*NOREPLICAS"):
            bench_flood.run([server], bench_traffic.sets(1000), 0.01)
        with pytest.raises(RuntimeError, match="unexpected reply: -NOREPLICAS"):
            bench_latency.one_run(server, "SET", rate=1000, seconds=0.01, clients=2, keys=1000)


@skein_only
def test_bench_measures_threads(ops: Ops) -> None:
    code, said = ops("bench", "threads", "--no-install", "--quick", "--json", "--pairs", 1, "--keys", 10000,
                     "--only", "lone,publish,scaling,scripts,baseline", "--against", harness.BINARY)
    assert code == 0, said
    cells = json.loads(said)["threads"]
    assert [(cell["load"], list(cell["medians"])) for cell in cells] == [
        *((load, ["skein", "redis", "valkey"]) for load in ("lone", "publish", "publish")),
        *2 * [("scaling", ["skein", "one loop"])], ("scripts", ["skein", "shebang"]),
        *4 * [("baseline", ["skein", "other"])]]
    assert all(0 < cell["low"] <= cell["ratio"] <= cell["high"] for cell in cells)
    assert ops("bench", "threads", "--no-install", "--only", "baseline")[0] == 2
    assert ops("bench", "threads", "--no-install", "--only", "GET")[0] == 2


@skein_only
def test_bench_measures_replication_from_redis(ops: Ops) -> None:
    code, said = ops("bench", "follow", "--no-install", "--json", "--pairs", 1, "--keys", 200000)
    assert code == 0, said
    seconds = json.loads(said[said.index("{"):])["follow"]["seconds"]
    assert list(seconds["medians"]) == ["skein", "redis"] and seconds["ratio"] > 0


@skein_only
def test_bench_measures_replication(ops: Ops) -> None:
    code, said = ops("bench", "fullsync", "--no-install", "--quick", "--json", "--pairs", 1, "--keys", 200000)
    assert code == 0, said
    for row in json.loads(said[said.index("{"):])["fullsync"]:
        assert list(row["cells"]) == ["skein", "redis-server", "redis, no file", "valkey, no file"]
        assert row["ratio"] > 0 and row["seconds"]["low"] <= row["seconds"]["high"]
        for cell in row["cells"].values():
            assert cell["seconds"] > 0 and cell["replica_cpu_seconds"] > 0 and cell["longest_ms"] > 0
