"""The cluster timeline, in CLUSTER TIMELINE, skein-admin events and the console."""

import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Sequence
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, http_port, migrations, quorum, unsharded
from support.admin_tool import Factory, admin, admin_json, at
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
FILE = "nodes.conf.timeline"
Event = dict[str, Any]


def events(node: harness.Node, *filters: Any) -> list[Event]:
    """Oldest first."""
    return [migrations.as_fields(row) for row in node.call("CLUSTER", "TIMELINE", "COUNT", 9999, *filters)][::-1]


def await_event(nodes: Sequence[harness.Node], kind: str, text: str) -> Event:
    """Waits until all have the same timeline, and returns its first event with this text."""
    def matches() -> list[Event]:
        return [event for event in events(nodes[0], "KIND", kind) if text in event["text"]]

    await_that(lambda: matches() and len({str(events(node)) for node in nodes}) == 1,
               lambda: "\n\n".join("\n".join(event["text"] for event in events(node)) for node in nodes))
    return matches()[0]


def name(node: harness.Node) -> str:
    return str(node.directives["cluster_announce_human_nodename"])


def named_trio(make_node: Factory, mode: str) -> list[harness.Node]:
    return unsharded.form(make_node, each=lambda i: {"cluster_announce_human_nodename": "kv-%d" % i}, write_commit=mode)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["memory", "quorum"])
@pytest.mark.parametrize("fault, cause",
                         [("kill", "no longer accepted connections"), ("freeze", "had stopped responding")])
def test_a_failure_is_told_once_with_its_failover(make_node: Factory, mode: str, fault: str, cause: str) -> None:
    old, *others = nodes = named_trio(make_node, mode)
    began = int(time.time() * 1000)
    getattr(old, fault)()
    failover = await_event(others, "failover", "replaced %s as primary because %s %s." % (name(old), name(old), cause))
    assert failover["severity"] == "warning" and failover["node-name"] in map(name, others)
    assert abs(failover["time"] - failover["duration-ms"] - began) < 1500 and failover["duration-ms"] > 0
    await_event(others, "fail", name(old))
    if mode == "quorum":
        unsharded.await_primary(others).call("SET", "k", 1)
        await_event(others, "in-sync", "%s left the in-sync set of %s because it " % (name(old), failover["node-name"]))
    old.kill()
    old.start()
    await_event(nodes, "return", name(old) + " is back.")
    await_event(nodes, "state", name(old) + " restarted.")
    if mode == "quorum":
        await_event(nodes, "in-sync", name(old) + " joined")
    told = events(old, "KIND", "fail", "KIND", "return", "NODE", name(old), "SINCE", began)
    assert [event["kind"] for event in told] == ["fail", "return"]
    assert not [event for event in events(old) if re.search("[0-9a-f]{8}", event["text"])]


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["memory", "quorum"])
@pytest.mark.parametrize("asked, command, cause, severity", [
    (1, "CLUSTER FAILOVER", "in a manual failover", "info"),
    (1, "CLUSTER FAILOVER FORCE", "by CLUSTER FAILOVER FORCE", "warning"),
    (1, "CLUSTER FAILOVER TAKEOVER ACCEPT-DATA-LOSS", "by CLUSTER FAILOVER TAKEOVER", "warning"),
    (0, "FAILOVER", "in a manual failover", "info"),
    (0, "CLUSTER DRAIN NODE", "was being drained", "info"),
    (0, "SHUTDOWN", "was shutting down", "info")])
def test_a_requested_failover_names_its_cause(make_node: Factory, mode: str, asked: int, command: str, cause: str,
                                              severity: str) -> None:
    nodes = named_trio(make_node, mode)
    if command == "SHUTDOWN":
        nodes[asked].terminate()
        await_event(nodes[1:], "state", name(nodes[0]) + " shut down.")
    else:
        nodes[asked].call(*command.split())
    failover = await_event(nodes[1:], "failover", cause)
    assert failover["severity"] == severity and "replaced " + name(nodes[0]) in failover["text"]


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [0, 2])
def test_the_restart_of_a_cache_is_not_told_as_a_command(make_node: Factory, replicas: int) -> None:
    nodes = quorum.form(make_node, 1, replicas, write_commit="default", appendonly="no")
    nodes[0].call("SET", "k", 1)
    for node in nodes:
        node.freeze()
    for node in nodes:
        node.kill()
    for node in [node.launch() for node in nodes]:
        node.await_start()
    restart = await_event(nodes, "failover", "")
    assert "started its shard again after every in-sync copy was lost" in restart["text"]
    assert restart["severity"] == "warning" and "TAKEOVER" not in str(events(nodes[0]))


@pytest.mark.slow
@pytest.mark.parametrize("stop, severity", [("kill", "warning"), ("terminate", "info")])
def test_a_restart_of_all_nodes_shows_whether_they_crashed(make_cluster: Factory, stop: str, severity: str) -> None:
    nodes = make_cluster(2)
    file, joined = nodes[1].folder / FILE, await_event(nodes, "join", at(nodes[1]))["text"]
    await_that(lambda: file.exists() and joined.encode() in file.read_bytes(), nodes[1].log_text)
    for node in nodes:
        getattr(node, stop)()
    for node in nodes:
        node.start()
    restart = await_event(nodes, "state", at(nodes[1]) + " restarted.")
    assert (restart["severity"], "No clean shutdown" in restart["text"]) == (severity, stop == "kill")


@pytest.mark.slow
def test_an_outage_names_its_cause(make_cluster: Factory) -> None:
    lost, *others = nodes = make_cluster(3)
    clusters.await_voters(nodes)
    lost.kill()
    assert await_event(others, "state", "slots belong to the failed %s." % at(lost))["severity"] == "warning"
    lost.start()
    await_event(nodes, "state", "The cluster is up again")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["memory", "quorum"])
def test_dead_nodes_are_named_without_a_majority(make_node: Factory, mode: str) -> None:
    *lost, survivor = named_trio(make_node, mode)
    for node in lost:
        node.freeze()
    for node in lost:
        node.kill()

    def told() -> str:
        return str([one["text"] for one in events(survivor) if one["kind"] == "fail" or "unreachable" in one["text"]])

    await_that(lambda: all(name(node) in told() for node in lost), lambda: events(survivor))


@pytest.mark.core
def test_migrations_reach_the_console_of_a_later_node(make_cluster: Factory, make_node: Factory) -> None:
    source, target = nodes = make_cluster(2)
    migrations.move(source, target, 0, 9)
    moved = await_event(nodes, "migration", "%s moved 10 slots (0-9) to %s in " % (at(source), at(target)))
    port = harness.free_port()
    late = make_node(http_port=port).start()
    clusters.introduce(source, [late])
    await_event([late, *nodes], "join", at(late))
    shown = json.loads(http_port.get(port, "/cluster.json")[2])["events"]
    assert shown == sorted(shown, key=lambda event: -event["unix_ms"])
    assert {"unix_ms": moved["time"], "kind": "migration", "times": 1, "text": moved["text"], "node_name": at(source),
            "severity": "info", "duration_ms": moved["duration-ms"]} in shown
    forgotten = late.node_id()
    late.call("CLUSTER", "RESET")
    source.call("CLUSTER", "FORGET", forgotten)
    await_event(nodes, "leave", at(late))
    await_that(lambda: not events(late), lambda: events(late))


def test_key_by_key_and_failed_migrations(make_cluster: Factory) -> None:
    source, target = nodes = make_cluster(2)
    target.call("CLUSTER", "SETSLOT", 7, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 7, "MIGRATING", target.node_id())
    for node in (target, source):
        node.call("CLUSTER", "SETSLOT", 7, "NODE", target.node_id())
    await_event(nodes, "migration", "%s moved slot 7 to %s key by key" % (at(source), at(target)))
    source.call("SET", "b", "x" * 100_000)
    target.call("CONFIG", "SET", "maxmemory", 1)
    migrations.begin(source, target, 3300, 3300)
    assert await_event(nodes, "migration", "did not finish moving slot 3300")["severity"] == "warning"


@pytest.mark.core
@pytest.mark.parametrize("shared", ["no", "yes"])
def test_changes_name_their_author_and_no_secret(make_cluster: Factory, shared: str) -> None:
    node, other = make_cluster(2, cluster_shared_state=shared, cluster_secret="0123456789abcdef")
    here, scope = at(node), "all nodes" if shared == "yes" else at(node)
    if shared == "yes":
        await_that(lambda: node.call("CLUSTER", "SHARED-STATE", "SET", "timeout", 900))
        await_event([node, other], "config", "set timeout to 900 on all nodes.")
    node.call("ACL", "SETUSER", "alice", "on", ">hunter2", "+@all")
    with node.client() as client:
        client.call("AUTH", "alice", "hunter2")
        for refused in ("CONFIG SET maxmemory hunter2", "ACL SETUSER carol hunter2"):
            with pytest.raises(resp.Error):
                client.call(*refused.split())
        for command in ("CONFIG SET maxmemory 1gb masterauth hunter2", "ACL SETUSER >hunter2", "ACL SETUSER bob",
                        "ACL SETUSER bob >hunter2", "ACL DELUSER bob hunter2"):
            client.call(*command.split())
    await_event([node, other], "user", "deleted")
    assert [event["text"] for event in events(other) if event["text"].startswith("User alice")] == [
        "User alice at 127.0.0.1 %s on %s." % pair for pair in [
            ("set maxmemory to 1gb, masterauth", here), ("created user (redacted)", scope), ("created user bob", scope),
            ("changed user bob", scope), ("deleted user bob", scope)]]
    node.call("CONFIG", "SET", "requirepass", "hunter2")
    await_that(lambda: b"set requirepass on" in (other.folder / FILE).read_bytes())
    assert b"hunter2" not in (other.folder / FILE).read_bytes()


@pytest.mark.core
def test_it_survives_a_crash_of_all_nodes_and_a_damaged_file(make_cluster: Factory) -> None:
    first, second = nodes = make_cluster(2)
    first.call("CONFIG", "SET", "timeout", 123)
    event = await_event(nodes, "config", "timeout to 123")
    for node in nodes:
        await_that(lambda: b"timeout to 123" in (node.folder / FILE).read_bytes())
        node.kill()
    assert await_event([second.start()], "config", "timeout") == event
    (first.folder / FILE).write_bytes((first.folder / FILE).read_bytes().replace(b"to 123", b"to 999"))
    assert await_event([first.start(), second], "config", "timeout") == event
    await_that(lambda: "it is damaged" in first.log_text())


@pytest.mark.parametrize("file", [FILE, FILE + ".tmp"], ids=["read", "write"])
def test_a_hung_file_stops_nothing(make_node: Factory, file: str) -> None:
    nodes = [make_node(), make_node()]
    nodes[0].folder.mkdir(exist_ok=True)
    os.mkfifo(nodes[0].folder / file)  # opening it blocks
    clusters.form(nodes)
    for node in nodes:
        await_event(nodes, "join", at(node))
    assert nodes[0].terminate() == 0


@pytest.mark.slow
def test_a_failed_save_is_repeated(make_node: Factory) -> None:
    node = make_node(cluster_bootstrap="yes")
    obstacle = node.folder / (FILE + ".tmp")
    obstacle.mkdir(parents=True)
    node.start().call("CONFIG", "SET", "timeout", 123)
    await_that(lambda: "the timeline is kept in memory" in node.log_text())
    await_event([node], "state", " started.")
    obstacle.rmdir()
    await_that(lambda: b"timeout to 123" in (node.folder / FILE).read_bytes())


def test_the_tool_filters_and_refuses_bad_filters(make_cluster: Factory) -> None:
    nodes = make_cluster(2)
    for node in nodes:
        node.call("CONFIG", "SET", "timeout", 123)
        await_event(nodes, "config", at(node))

    def listed(*options: str) -> list[Event]:
        return list(admin_json("events", at(nodes[0]), "--kind", "config", *options)["events"])

    first, second = listed("--since", "1h")
    assert [first["node_name"], second["node_name"]] == [at(node) for node in nodes]
    assert listed("--since", second["time"]) == listed("--node", at(nodes[1])) == [second]
    assert listed("--node", nodes[0].node_id()[:6]) == [first]
    assert "%s  info     config     %s\n" % (first["time"], first["text"]) in admin("events", at(nodes[1]))
    assert admin("events", at(nodes[1]), "--kind", "failover") == "No events.\n"
    refusals = {"--since": "such as 90s", "--kind": "use one of backup, clients", "--node": "give its name"}
    for option, advice in refusals.items():
        assert advice in admin("events", at(nodes[0]), option, "20261229", code=2)
    for words in ("COUNT", "COUNT 0", "SINCE x", "SINCE -1", "WHAT 1", "KIND fail " * 17):
        with pytest.raises(resp.Error):
            events(nodes[0], *words.split())


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["SIGKILL", "SIGSTOP"])
def test_following_outlasts_its_node(make_cluster: Factory, tmp_path: pathlib.Path, fault: str) -> None:
    nodes, output = make_cluster(2), tmp_path / "output"
    words = [harness.admin_binary(), "events", at(nodes[0]), "--follow", "--json", "--kind", "config"]
    with output.open("w") as file, subprocess.Popen(words, stdout=file) as follower:
        try:
            for node in nodes:
                node.call("CONFIG", "SET", "timeout", 123)
                await_that(lambda: at(node) in output.read_text(), timeout=25)
                node.process.send_signal(signal.Signals[fault])
        finally:
            follower.send_signal(signal.SIGTERM)
            for node in nodes:
                node.kill()
    assert [json.loads(line)["node_name"] for line in output.read_text().splitlines()] == [at(node) for node in nodes]


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
def test_the_previous_release_shares_the_timeline(make_node: Factory) -> None:
    old, new, rolled_back = nodes = [make_node(binary=binary) for binary in (PREVIOUS, None, None)]
    clusters.form(nodes)
    await_event([new, rolled_back], "join", at(rolled_back))
    rolled_back.terminate()
    assert (rolled_back.folder / FILE).exists()
    rolled_back.binary = PREVIOUS
    rolled_back.start()
    clusters.await_whole(nodes)
    new.call("CONFIG", "SET", "timeout", 123)
    await_that(lambda: "timeout to 123" in admin("events", at(old)), lambda: quorum.logs(nodes))
    clusters.await_voters(nodes)
    assert not [node for node in (old, rolled_back) if "cluster_stats_messages_unknown_received" in node.cluster_info()]
    rolled_back.terminate()
    rolled_back.binary = harness.BINARY
    await_event([rolled_back.start(), new], "config", "timeout to 123")
