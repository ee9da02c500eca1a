"""A fault of each node of a transaction at each of its steps. A node halts at the step while the fault is set."""

import concurrent.futures
import contextlib
import itertools
import os
import re
import signal
import socket
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import doctor, harness, migrations, proxies, quorum, standbys, transfers
from support.admin_tool import Factory, admin, at
from support.open_slots import open_slot, set_slot
from support.proxies import MakeNode, connect
from support.waits import await_that, happens_within

pytestmark = skein_only
Nodes = list[harness.Node]
STEPS = re.findall(r'"transaction\.([a-z-]+)"', (harness.ROOT / "storage/base/kill_point.h").read_text("utf-8"))
CASES = list(itertools.product(STEPS, ["coordinator", "decider", "participant"], ["kill", "freeze"]))
QUICK = [("prepared", "coordinator", "kill"), ("decided", "coordinator", "kill"), ("running", "participant", "kill")]
KEYS = ["{b}key", "{c}key"]


class Stage:
    """The third primary coordinates a transaction on the first two, and one of the three halts at the step."""

    def __init__(self, make_node: MakeNode, step: str, replica_of: list[int], **directives: Any) -> None:
        def make(**more: Any) -> harness.Node:
            node = make_node(**more)
            if len(made) < 3:
                node.environment["SKEIN_STOP_AT"] = "transaction." + step
            made.append(node)
            return node

        made: Nodes = []
        self.nodes = proxies.form(make, replica_of, **{**proxies.DEFAULTS, **directives})
        participant, decider = sorted(self.nodes[:2], key=lambda node: node.call("CLUSTER", "MYSHARDID"))
        self.roles = {"coordinator": self.nodes[2], "decider": decider, "participant": participant}
        self.halting = self.roles[{"deciding": "decider", "running": "participant"}.get(step, "coordinator")]
        self.locked = KEYS[self.nodes.index(participant)]
        for node, key in zip(self.nodes, KEYS):
            node.call("SET", key, 0)
        for node in self.nodes:
            node.environment = {}  # A restarted node does not halt again.

    def begin(self, threads: concurrent.futures.Executor, name: str = "INCR",
              *more: Any) -> "concurrent.futures.Future[Any]":
        return self.send(threads, [["MULTI"], *([name, key, *more] for key in KEYS), ["EXEC"]])

    def send(self, threads: concurrent.futures.Executor, commands: list[list[Any]]) -> "concurrent.futures.Future[Any]":
        """Returns once the node has halted. The result is the last reply, or None if the connection breaks."""
        def run() -> Any:
            with contextlib.suppress(OSError), connect(self.nodes[2]) as client:
                return client.pipeline(commands)[-1]
            return None

        running = threads.submit(run)
        await_that(lambda: os.waitid(os.P_PID, self.halting.process.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT))
        return running


def read(entry: harness.Node) -> list[bytes]:
    with connect(entry) as client:
        return list(await_that(lambda: client.call("MGET", *KEYS)))


def thaw(node: harness.Node) -> None:
    node.process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("step, role, fault", [pytest.param(*case, marks=pytest.mark.core if case in QUICK
                                                            else pytest.mark.slow) for case in CASES])
def test_a_transaction_is_whole_or_absent(make_node: MakeNode, step: str, role: str, fault: str) -> None:
    stage = Stage(make_node, step, [0, 1, 2], cluster_quorum_timeout=400)
    victim = stage.roles[role]
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        running = stage.begin(threads)
        try:
            if fault == "kill":
                victim.kill()
            elif victim is not stage.halting:
                victim.freeze()
            if victim is not stage.halting:
                thaw(stage.halting)
            successor = stage.nodes[stage.nodes.index(victim) + 3]
            await_that(lambda: successor.call("ROLE")[0] == b"master")
            assert read(successor) in ([b"0"] * 2, [b"1"] * 2)
        finally:
            for node in stage.nodes:
                thaw(node) if node.is_running() else node.start()
        reply = running.result()
    transfers.await_nothing_pending(stage.nodes)
    values = read(successor)
    if isinstance(reply, list):
        assert (reply, values) == ([1, 1], [b"1"] * 2)
    else:
        doubtful = reply is None or reply.code == "INDOUBT"
        assert values == [b"1"] * 2 if step in ("decided", "running") else values == [b"0"] * 2 or (
            doubtful and values == [b"1"] * 2), reply


@pytest.mark.parametrize("how", ["log", "rewrite", "full-sync"])
@doctor.remedy("transaction-waits")
def test_a_prepared_part_outlasts_its_node(make_node: MakeNode, how: str) -> None:
    """The decider is down meanwhile, and only the locked key waits for it."""
    stage = Stage(make_node, "decided", [], cluster_require_full_coverage="no", proxy_retry_timeout=1000)
    decider, participant = stage.roles["decider"], stage.roles["participant"]
    other = stage.locked + "-other"
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        stage.begin(threads)
        decider.freeze()
        stage.halting.kill()
    stage.halting.start()
    if how == "full-sync":
        replica = make_node(**{**proxies.SETTINGS, **proxies.DEFAULTS, "cluster_require_full_coverage": "no",
                               "proxy_retry_timeout": 1000}).start()
        stage.nodes.append(replica)
        replica.call("CLUSTER", "MEET", "127.0.0.1", participant.port)
        await_that(lambda: replica.call("CLUSTER", "REPLICATE", participant.node_id()))
        quorum.await_in_sync(participant, replica)
        quorum.await_verified(replica)
        replica.call("CLUSTER", "FAILOVER")
        await_that(lambda: replica.call("ROLE")[0] == b"master")
        participant = replica
    else:
        if how == "rewrite":
            participant.call("BGREWRITEAOF")
            await_that(lambda: participant.info("persistence")["aof_rewrite_in_progress"] == "0")
        participant.kill()
        participant.start()
    assert await_that(lambda: participant.call("INCR", other)) == 1
    with pytest.raises(resp.Error, match="TRYAGAIN A key is locked"):
        participant.call("GET", stage.locked)
    tag = stage.locked[1]
    doctor.write_keys(participant, tag=tag)
    (finding,) = doctor.await_findings(participant, "transaction-waits",
                                       saying="slot %d" % harness.key_slot(stage.locked))
    doctor.apply(finding)
    assert stage.locked in participant.log_text()
    thaw(decider)
    assert read(stage.halting) == [b"1"] * 2
    transfers.await_nothing_pending(stage.nodes)
    doctor.await_findings(participant, "transaction-waits", 0)
    doctor.expect_keys(participant, tag=tag)


@pytest.mark.parametrize("step, left", [("prepared", b"0"), ("decided", None)])
def test_a_flush_is_whole_or_absent_after_all_nodes_have_crashed(make_node: MakeNode, step: str, left: Any) -> None:
    stage = Stage(make_node, step, [])
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        stage.send(threads, [["FLUSHALL"]])
        for node in stage.nodes:
            node.kill()
    for node in stage.nodes:
        node.start()
    assert read(stage.nodes[0]) == [left] * 2
    transfers.await_nothing_pending(stage.nodes)


@pytest.mark.parametrize("rest", [
    [["RPUSH", "{c}jobs", 1]],
    [["GET", "{c}other"], ["PUBLISH", "jobs", 1], ["EVAL", "return redis.call('RPUSH', KEYS[1], 1)", 1, "{c}jobs"]],
    [["MULTI"], ["RPUSH", "{c}jobs", 1], ["EXEC"]],
    [["SET", "{a}row", 1], ["RPUSH", "{c}jobs", 1]] * 100], ids=["write", "script", "transaction", "batches"])
def test_a_pipeline_writes_nothing_after_a_write_that_may_be_lost(make_node: MakeNode, rest: list[list[Any]]) -> None:
    nodes = proxies.form(make_node, cluster_require_full_coverage="no")
    with connect(nodes[2]) as client, concurrent.futures.ThreadPoolExecutor(1) as threads:
        nodes[0].call("CLIENT", "PAUSE", 60000, "WRITE")
        sent = threads.submit(client.pipeline, [["SET", "{b}row", 1], *rest])
        proxies.await_blocked(nodes[0])
        nodes[0].kill()
        first, *others = sent.result()
        assert str(first).startswith("INDOUBT The write may or may not")
        for (name, *_), reply in zip(rest, others):
            is_refused = "INDOUBT The command had no effect" in str(reply)
            assert is_refused == (name not in ("GET", "MULTI") and reply != b"QUEUED"), (name, reply)
        assert client.call("RPUSH", "{c}jobs", 1) == 1


def test_that_includes_the_writes_that_are_sent_while_the_first_one_waits(make_node: MakeNode) -> None:
    nodes, jobs = proxies.form(make_node, cluster_require_full_coverage="no"), 1000
    with connect(nodes[2]) as client:
        nodes[0].call("CLIENT", "PAUSE", 60000, "WRITE")
        client.send("SET", "{b}row", 1)
        proxies.await_blocked(nodes[0])
        for number in range(jobs):
            client.send("RPUSH", "{c}jobs", number)
        nodes[0].kill()
        assert all(client.raw_reply().startswith(b"-INDOUBT") for _ in range(1 + jobs))
        assert client.call("RPUSH", "{c}jobs", 1) == 1


def test_a_locked_key_does_not_expire(make_node: MakeNode) -> None:
    stage = Stage(make_node, "decided", [], notify_keyspace_events="Ex")
    participant, witness = stage.roles["participant"], stage.locked + "-later"
    with concurrent.futures.ThreadPoolExecutor(1) as threads, participant.client() as events:
        events.call("SUBSCRIBE", "__keyevent@0__:expired")
        participant.call("SET", stage.locked, 41, "PX", 2000)
        participant.call("SET", witness, 1, "PX", 2100)
        running = stage.begin(threads)
        stage.roles["decider"].freeze()
        assert events.reply()[2] == witness.encode()
        thaw(stage.halting)
        assert sorted(running.result()) == [1, 42]
        assert events.reply()[2] == stage.locked.encode()
        thaw(stage.roles["decider"])


@pytest.mark.slow
def test_transfers_survive_kills(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, [0, 1, 2], **{**proxies.DEFAULTS, "cluster_quorum_timeout": 400})
    with transfers.at_work([nodes[2], nodes[5]], doubts=True) as await_more:
        for index in (0, 1, 3, 4):
            await_that(lambda: nodes[index].cluster_info()["cluster_quorum_in_sync"] == "2"
                       and nodes[(index + 3) % 6].cluster_info()["cluster_quorum_copy_verified"] == "1")
            nodes[index].kill()
            await_more()
            nodes[index].start()
    transfers.await_nothing_pending(nodes)


def test_all_parts_run_as_of_the_same_time(make_node: MakeNode) -> None:
    """Both keys expire after one part has been prepared, and before the other decides."""
    stage = Stage(make_node, "prepared", [])
    deadline = int(stage.nodes[0].call("TIME")[0]) + 2
    for node, key in zip(stage.nodes, KEYS):
        node.call("SET", key, 41, "EXAT", deadline)
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        running = stage.begin(threads)
        stage.roles["participant"].freeze()  # It would abort the transaction.
        await_that(lambda: int(stage.roles["decider"].call("TIME")[0]) > deadline)
        thaw(stage.halting)
        await_that(lambda: transfers.pending([stage.roles["decider"]]) == [(0, 1)])
        thaw(stage.roles["participant"])
        assert running.result() == [1, 1]


def test_a_watched_key_that_expires_before_the_decision_has_changed(make_node: MakeNode) -> None:
    stage = Stage(make_node, "prepared", [])
    participant, decider = stage.roles["participant"], stage.roles["decider"]
    deadline = int(participant.call("TIME")[0]) + 2
    participant.call("SET", stage.locked, 41, "EXAT", deadline)
    with concurrent.futures.ThreadPoolExecutor(1) as threads, decider.client() as clock:
        running = stage.send(threads, [["WATCH", stage.locked], ["MULTI"], *(["INCR", key] for key in KEYS), ["EXEC"]])
        participant.freeze()  # It would abort the transaction.
        await_that(lambda: int(clock.call("TIME")[0]) > deadline)
        parts = decider.info("stats")["proxy_total_parts"]
        thaw(stage.halting)
        assert not happens_within(lambda: decider.info("stats")["proxy_total_parts"] != parts, 0.5)
        thaw(participant)
        assert running.result() is None


def test_a_stuck_transaction_stops_only_what_may_use_its_keys(make_node: MakeNode) -> None:
    stage = Stage(make_node, "decided", [], cluster_require_full_coverage="no", proxy_retry_timeout=1000)
    participant, neighbor = stage.roles["participant"], stage.locked + "-other"
    far = next(name for name in map("{%d}".__mod__, range(99)) if harness.owner(stage.nodes, name) is participant)
    increment = "return redis.call('INCR', KEYS[1] .. ':id') + redis.call('INCR', ARGV[1])"
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        stage.begin(threads)
        stage.roles["decider"].freeze()
        stage.halting.kill()
    stage.halting.start()
    with participant.client() as client:
        assert client.pipeline([["WATCH", neighbor], ["MULTI"], ["SORT", neighbor], ["EXEC"]])[-1] == [[]]
        assert client.call("EVAL", "#!lua\n" + increment, 1, far, far) == 2
        assert proxies.error_of(client, "EVAL", increment, 1, far, stage.locked).startswith("TRYAGAIN A key is locked")
        assert client.call("GET", far + ":id") == b"1"
        assert client.pipeline([["WATCH", stage.locked], ["MULTI"], ["GET", neighbor], ["EXEC"]])[-1].code == "TRYAGAIN"
    thaw(stage.roles["decider"])
    assert read(stage.halting) == [b"1"] * 2


@pytest.mark.slow
def test_a_switchover_waits_for_a_decided_transaction(make_node: MakeNode, start_link: Factory) -> None:
    stage = Stage(make_node, "decided", [], **standbys.SETTINGS)
    (standby,) = standbys.site(make_node)
    start_link(stage.nodes[0], standby)
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        stage.begin(threads)
        stage.halting.kill()
    stage.halting.start()
    admin("switchover", at(stage.nodes[0]), at(standby), "--accept-differences")
    assert [standby.call("GET", key) for key in KEYS] == [b"1"] * 2


def test_a_condition_gives_all_keys_one_expiry_and_does_not_outlast_a_key(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    with connect(nodes[2]) as client:
        for number in range(300):
            client.call("MSETEX", 2, KEYS[0], "old", KEYS[1], "old", "PX", 1 + number % 2)
            changed = client.call("MSETEX", 2, KEYS[0], "new", KEYS[1], "new", "XX", "EX", 999)
            assert client.call("MGET", *KEYS).count(b"new") == 2 * changed
            assert not changed or len({client.call("PEXPIRETIME", key) for key in KEYS}) == 1


def test_a_failed_watch_makes_only_its_own_transaction_fail(make_node: MakeNode) -> None:
    """Libraries take null for a conflict, and some do not report it. They send no UNWATCH after a failed WATCH."""
    nodes = proxies.form(make_node, proxy_retry_timeout=1000, cluster_require_full_coverage="no")
    nodes[1].kill()
    write = [["MULTI"], ["INCR", "b"], ["EXEC"]]
    with connect(nodes[0]) as client:
        await_that(lambda: client.call("SET", "a", 1))
        assert client.pipeline([["WATCH", "c"], *write])[-1].code == "EXECABORT"
        assert proxies.error_of(client, "WATCH", "a", "c") and client.pipeline(write)[-1] == [1]
        client.call("WATCH", "a")
        assert proxies.error_of(client, "WATCH", "c") and client.pipeline(write)[-1].code == "EXECABORT"
        assert client.pipeline(write)[-1] == [2]


@pytest.mark.parametrize("port, tag", [("port", ""), ("proxy_port", ""), ("proxy_port", "{a}")],
                         ids=["ordinary-port", "same-shard", "other-shard"])
def test_a_write_does_not_run_after_its_client_has_given_up(make_node: MakeNode, port: str, tag: str) -> None:
    stage = Stage(make_node, "decided", [], cluster_require_full_coverage="no", proxy_retry_timeout=3600000)
    participant, key = stage.roles["participant"], (tag or stage.locked) + "-other"
    owner, name = harness.owner(stage.nodes, key), b"leaver"
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        stage.begin(threads)
        stage.roles["decider"].freeze()
        stage.halting.kill()
    stage.halting.start()
    await_that(lambda: owner.call("SET", key, "first"))
    with resp.Client(participant.port if port == "port" else participant.directives[port], timeout=1) as client:
        client.call("CLIENT", "SETNAME", name)
        with pytest.raises(TimeoutError):
            client.pipeline([["GET", stage.locked], ["SET", key, "old"]])
        client.send("PING")  # A shared connection sends until it is closed, and so does TLS.
    owner.call("SET", key, "new")
    if not tag:  # That write may have been sent to its owner, and the cancellation takes a moment.
        await_that(lambda: name not in participant.call("CLIENT", "LIST"))
    thaw(stage.roles["decider"])
    assert read(stage.halting) == [b"1"] * 2
    await_that(lambda: name not in participant.call("CLIENT", "LIST"))
    assert owner.call("GET", key) == b"new"


def test_a_client_that_has_only_finished_sending_has_not_given_up(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    with connect(nodes[2]) as client:
        client.call("MSET", "b", 0, "c", 0)
        nodes[0].call("CLIENT", "PAUSE", 700, "WRITE")
        client.socket.send(b"INCR b\r\nINCR c\r\n", socket.MSG_MORE)  # It leaves together with the close.
        client.socket.shutdown(socket.SHUT_WR)
        assert [client.reply(), client.reply()] == [1, 1]


def test_a_transaction_that_begins_while_its_node_loads_runs_no_command(held: Factory) -> None:
    hold = held(cluster_bootstrap="yes", proxy_port=harness.free_port(), cluster_secret=proxies.SECRET)
    node = hold.launch()
    with await_that(lambda: connect(node)) as client:
        opened, refused = client.pipeline([["MULTI"], ["DECR", "a"]])
        assert (opened, refused.code) == (b"OK", "LOADING")
        hold.release()
        await_that(lambda: node.call("GET", "key:1"))
        assert client.pipeline([["INCR", "b"], ["EXEC"]])[-1].code == "EXECABORT"
        assert client.call("MGET", "a", "b") == [None, None]


@pytest.mark.parametrize("role", ["participant", "decider"])
def test_a_node_without_an_aof_finishes_its_transactions_before_it_stops(make_node: MakeNode, role: str) -> None:
    stage = Stage(make_node, "decided", [], appendonly="no", write_commit="memory", save="3600 1")
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        stage.begin(threads)
        assert stage.roles[role].terminate() == 0
        stage.roles[role].start()
        stage.halting.kill()
    assert read(stage.roles[role]) == [b"1"] * 2


def test_a_prepared_part_counts_as_a_key(make_node: MakeNode) -> None:
    stage = Stage(make_node, "decided", [])
    participant = stage.roles["participant"]
    participant.call("DEL", stage.locked)
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        running = stage.begin(threads)
        stage.roles["decider"].freeze()
        with pytest.raises(resp.Error, match="containing keys"):
            participant.call("CLUSTER", "RESET")
        thaw(stage.roles["decider"])
        thaw(stage.halting)
        running.result()


@pytest.mark.parametrize("role", ["decider", "participant"])
def test_a_slot_is_not_assigned_while_a_transaction_needs_its_owner(make_node: MakeNode, role: str) -> None:
    """A decider without slots would leave the cluster, and a participant must run its part where it has the lock."""
    stage = Stage(make_node, "decided", [], cluster_require_full_coverage="no")
    source, target = stage.roles[role], stage.roles["coordinator"]
    (absent,) = (node for node in stage.nodes[:2] if node is not source)
    stage.roles["participant"].call("DEL", stage.locked)
    slot = harness.key_slot(stage.locked)
    if role == "decider":
        (first, slot), = (entry[:2] for entry in source.call("CLUSTER", "SLOTS") if entry[2][1] == source.port)
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        stage.begin(threads)
        absent.freeze()
        target.kill()
    target.start()
    try:
        await_that(lambda: target.call("SET", "a", 1))
        if role == "decider":
            migrations.move(source, target, first, slot - 1)
        open_slot(source, target, slot)
        with pytest.raises(resp.Error, match="a transaction waits for another shard"):
            set_slot(target, "NODE", target, slot)
    finally:
        thaw(absent)
    assert read(target) == [b"1"] * 2
    if role == "participant":
        source.call("MIGRATE", "127.0.0.1", target.port, stage.locked, 0, 20000)
    set_slot(target, "NODE", target, slot)
    assert read(target) == [b"1"] * 2


def test_dropping_an_index_with_its_documents_waits_for_their_locks(make_node: MakeNode) -> None:
    """A part that ran after the deletion would create its document again."""
    stage = Stage(make_node, "decided", [], cluster_shared_state="yes", cluster_require_full_coverage="no")
    participant = stage.roles["participant"]
    await_that(lambda: participant.call("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC"))
    for node, key in zip(stage.nodes, KEYS):
        node.call("DEL", key)
        node.call("HSET", key, "n", 5)
    assert await_that(lambda: participant.call("FT.SEARCH", "i", "*", "LIMIT", 0, 0)) == [2]
    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        stage.begin(threads, "HINCRBY", "n", 1)
        dropping = threads.submit(participant.call, "FT.DROPINDEX", "i", "DD")
        transfers.await_nothing_pending([participant])
        thaw(stage.halting)
        assert dropping.result() == b"OK"
    assert [node.call("DBSIZE") for node in stage.nodes] == [0] * 3
