"""Who may use a node just after a restart, a restore or a return to a cluster with cluster-shared-state."""

import contextlib
import os
import pathlib
import shutil
import signal
from collections.abc import Callable, Sequence
from typing import Any

import pytest

import launcher
import resp
from conftest import skein_only
from support import clusters, doctor, harness, http_port, proxies
from support.logins import accepts, log_in_as
from support.shared_state import EVERYTHING, SHARED, await_status, status
from support.waits import await_that

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")


def make(make_node: MakeNode, **directives: Any) -> harness.Node:
    return make_node(proxy_port=harness.free_port(), http_port=harness.free_port(), **{**SHARED, **directives})


def form(make_node: MakeNode, roles: str, **directives: Any) -> list[harness.Node]:
    nodes = clusters.form([make(make_node, **directives) for _ in roles], roles)
    await_status(nodes, state="active", voters=len(nodes))
    return nodes


def is_ready(node: harness.Node) -> bool:
    return http_port.get(node.directives["http_port"], "/readyz")[0] == 200


def log_in(port: int, *login: str) -> resp.Client:
    client = resp.Client(port, timeout=launcher.REPLY_TIMEOUT)
    if login:
        client.call("AUTH", *login)
    return client


def reply_to(port: int, *words: str) -> str:
    with log_in(port) as client:
        return str(client.pipeline([words])[0])


def await_end(client: resp.Client) -> None:
    """Reads whatever a stream still sends."""
    with contextlib.suppress(ConnectionResetError):
        await_that(lambda: client.socket.recv(1 << 16) == b"")


def thaw(node: harness.Node) -> None:
    assert node.process is not None
    node.process.send_signal(signal.SIGCONT)


def start_with_outdated_users(node: harness.Node, others: Sequence[harness.Node]) -> None:
    """The node cannot catch up until the others are thawed."""
    for other in others:
        other.freeze()
    node.start()


def back_up(node: harness.Node) -> Callable[[], object]:
    """Returns the function that puts this copy of the directory back."""
    node.terminate()
    copy = shutil.copytree(node.folder, str(node.folder) + ".backup")
    node.start()

    def restore() -> None:
        for name in ("nodes.conf", "nodes.conf.shared"):
            os.replace(shutil.copy(os.path.join(copy, name), node.folder / "restoring"), node.folder / name)

    return restore


# ---- Restores

@pytest.mark.slow
def test_a_restored_node_does_not_help_to_undo_a_revocation(make_node: MakeNode) -> None:
    first, restored, behind = nodes = form(make_node, "PSS")
    first.call("ACL", "SETUSER", "app", "on", ">leaked", *EVERYTHING)
    restore = back_up(restored)
    behind.call("CLUSTER", "SAVECONFIG")
    behind.kill()
    assert await_that(lambda: first.call("ACL", "DELUSER", "app") is not None)
    first.kill()
    restored.kill()
    restore()
    restored.start()
    behind.start()
    with behind.client(60) as client:
        assert proxies.error_of(client, "ACL", "SETUSER", "other").startswith("TRYAGAIN")
    doctor.await_findings(behind, "shared-state", saying=":%d was restored" % restored.port)
    first.start()
    await_that(lambda: not any(accepts(node, "app", "leaked") for node in nodes))
    await_status(nodes, waiting_for="")
    await_that(lambda: first.call("ACL", "SETUSER", "other"))


@pytest.mark.slow
@doctor.remedy("restored-voter")
def test_a_restored_primary_waits_for_a_missing_voter_until_that_is_forgotten(make_node: MakeNode) -> None:
    restored, other, lost = form(make_node, "PPP", appendonly="yes", cluster_require_full_coverage="no")
    doctor.write_keys(restored)
    lost_id = lost.node_id()
    restore = back_up(restored)
    lost.kill()
    restored.kill()
    restore()
    restored.start()
    finding, = doctor.await_findings(other, "restored-voter", saying=lost_id)
    assert b"CLUSTER FORGET" in finding[b"fix"] and "CLUSTERDOWN" in reply_to(restored.port, "SET", "{b}", "1")
    doctor.apply(finding)
    for node in (restored, other):
        node.call("CLUSTER", "FORGET", lost_id)
    doctor.await_findings(other, "restored-voter", 0)
    restored.await_state("ok")
    doctor.expect_keys(restored)


# ---- Leaving and returning

@pytest.mark.parametrize("reset", ["HARD", "SOFT"])
def test_a_node_that_has_left_joins_as_a_new_one(make_node: MakeNode, reset: str) -> None:
    staying, leaving = form(make_node, "PS")
    staying.call("SET", "secret", "value")
    leaving.call("CLUSTER", "RESET", reset)
    leaving.terminate()
    staying.call("CLUSTER", "FORGET", next(
        line.split()[0] for line in staying.call("CLUSTER", "NODES").splitlines() if b"myself" not in line))
    staying.call("CONFIG", "SET", "requirepass", "new")
    for node in (staying, leaving):
        log_in_as(node, "default", "new")
    leaving.start()
    with proxies.connect(leaving) as early:
        assert proxies.error_of(early, "GET", "secret").startswith("LOADING") and not is_ready(leaving)
        clusters.introduce(staying, [leaving])
        assert early.at_end()
    await_status([staying, leaving], state="active", voters=2)
    await_that(lambda: is_ready(leaving))
    assert reply_to(leaving.directives["proxy_port"], "GET", "secret").startswith("NOAUTH")
    with log_in(leaving.directives["proxy_port"], "new") as client:
        await_that(lambda: client.call("GET", "secret") == b"value")


def test_a_node_that_does_not_take_the_state_is_not_ready_and_forwards_nothing(make_node: MakeNode) -> None:
    owner, entry = form(make_node, "PS")
    entry.call("CONFIG", "SET", "cluster-shared-state", "no")
    await_status([entry], state="off")
    entry.call("CONFIG", "SET", "cluster-shared-state", "yes")
    await_status([entry], state="blocked")
    assert reply_to(entry.directives["proxy_port"], "GET", "key").startswith("LOADING")
    assert not is_ready(entry) and is_ready(owner)


def test_a_cluster_that_has_never_assigned_all_slots_forwards(make_node: MakeNode) -> None:
    node = make(make_node, cluster_require_full_coverage="no").start()
    node.call("CLUSTER", "ADDSLOTS", harness.key_slot(b"key"))
    await_that(lambda: reply_to(node.directives["proxy_port"], "DEL", "key") == "0")


def test_a_node_that_was_forgotten_stops_forwarding(make_node: MakeNode) -> None:
    owner, entry = form(make_node, "PS")
    await_that(lambda: is_ready(entry))
    with proxies.connect(entry) as client:
        await_that(lambda: client.call("GET", "key") is None)
        owner.call("CLUSTER", "FORGET", entry.node_id())
        await_that(lambda: str(client.pipeline([("GET", "key")])[0]).startswith("LOADING"))
    assert not is_ready(entry)


# ---- Logins with outdated users

def test_catching_up_closes_exactly_the_logins_that_are_refused_by_now(make_node: MakeNode) -> None:
    owner, third, stale = form(make_node, "PSS", cluster_node_timeout=60000)
    for name in ("app", "disabled", "demoted", "untouched"):
        owner.call("ACL", "SETUSER", name, "on", ">old", ">kept", *EVERYTHING)
    stale.kill()
    log_in_as(owner, "untouched", "old")
    for change in ("app <old", "disabled off", "demoted -@admin -@dangerous", "default >new"):
        owner.call("ACL", "SETUSER", *change.split())
    start_with_outdated_users(stale, [owner, third])

    with contextlib.ExitStack() as stack:
        def connect(port: int, *login: str, sending: str = "") -> resp.Client:
            client = stack.enter_context(log_in(port, *login))
            if sending:
                client.send(*sending.split())
                assert not client.socket.recv(1).startswith(b"-"), sending
            return client

        proxy = stale.directives["proxy_port"]
        refused = [connect(port, *login) for port in (stale.port, proxy)
                   for login in ((), ("app", "old"), ("disabled", "kept"))]
        assert proxies.error_of(refused[-2], "GET", "secret").startswith("LOADING")
        refused.append(connect(stale.port, "app", "old", sending="SUBSCRIBE channel"))
        refused += [connect(stale.port, *login, sending=stream) for login in (("app", "old"), ("demoted", "old"))
                    for stream in ("SYNC", "CHANGEFEED 1 NOW")]
        assert proxies.error_of(refused[1], "MONITOR").startswith("LOADING")
        kept = [connect(port, *login) for port in (stale.port, proxy)
                for login in (("app", "kept"), ("demoted", "old"), ("untouched", "old"), ("default", "new"))]
        thaw(owner)
        thaw(third)
        for client in refused:
            await_end(client)
        assert [client.call("PING") for client in kept] == [b"PONG"] * len(kept)

        log_in_as(stale, "untouched", "old")
        await_that(lambda: kept[4].call("GET", "secret") is None)
        # The owner's answers deliver its two notices of missed changes, each of which also covers later changes.
        for name in ("first", "second", "third"):
            stale.call("ACL", "SETUSER", name)
        # As in Redis, a change that arrives in time only prevents new logins.
        stale.call("ACL", "SETUSER", "app", "resetpass")
        assert kept[0].call("PING") == b"PONG" and kept[4].call("GET", "secret") is None


def test_one_of_two_primaries_forwards_nothing_before_it_has_heard_the_other(make_node: MakeNode) -> None:
    restarted, other = form(make_node, "PP", cluster_node_timeout=60000)
    restarted.kill()
    start_with_outdated_users(restarted, [other])
    await_status([restarted], state="active")
    assert reply_to(restarted.directives["proxy_port"], "DEL", "b").startswith("LOADING")
    thaw(other)
    await_that(lambda: reply_to(restarted.directives["proxy_port"], "DEL", "a") == "0")


def test_catching_up_closes_logins_on_the_sentinel_port(make_node: MakeNode) -> None:
    nodes = [make_node(cluster_sharding="no", sentinel_port=harness.free_port(), cluster_node_timeout=60000, **SHARED)
             for _ in range(3)]
    primary, third, stale = clusters.form(nodes, "PSS")
    await_status(nodes, state="active", voters=3)
    primary.call("ACL", "SETUSER", "app", "on", ">old", *EVERYTHING)
    stale.kill()
    primary.call("ACL", "SETUSER", "app", "resetpass", ">new")
    start_with_outdated_users(stale, [primary, third])
    with log_in(stale.directives["sentinel_port"], "app", "old") as client:
        thaw(primary)
        assert client.at_end()


def test_a_new_voter_is_counted_only_when_the_former_voters_are_not_needed(make_node: MakeNode) -> None:
    first, second = form(make_node, "PS")
    third = make(make_node).start()
    clusters.introduce(first, [third])
    await_status([first, second, third], state="active", voters=3)
    # The node with the lowest ID carries out the two steps of the change.
    leader, other = sorted([first, second], key=lambda node: node.call("CLUSTER", "MYID"))
    leader.kill()
    assert other.call("ACL", "SETUSER", "app", "on") == b"OK"


@pytest.mark.slow
def test_a_node_that_was_too_slow_for_a_change_closes_the_logins_that_it_refuses(make_node: MakeNode) -> None:
    first, _, slow = form(make_node, "PSS", cluster_node_timeout=3000)
    first.call("ACL", "SETUSER", "app", "on", ">old", *EVERYTHING)
    with log_in(slow.port, "app", "old") as client:
        slow.freeze()
        first.call("ACL", "SETUSER", "app", "resetpass", ">new")
        thaw(slow)
        assert client.at_end()


# ---- Lost files

def await_saved_password(nodes: Sequence[harness.Node]) -> None:
    nodes[0].call("CONFIG", "SET", "requirepass", "secret")
    for node in nodes:
        log_in_as(node, "default", "secret")
        node.call("CLUSTER", "SAVECONFIG")


def test_a_node_that_has_lost_its_file_accepts_no_login_until_it_has_the_users(make_node: MakeNode) -> None:
    other, node = nodes = form(make_node, "PS", cluster_node_timeout=60000, user="own on >own ~* +@all")
    await_saved_password(nodes)
    node.kill()
    (node.folder / "nodes.conf.shared").unlink()
    other.freeze()
    for _ in range(2):  # the second start finds a file without a state
        node.kill()
        node.launch()
        await_that(lambda: (node.folder / "nodes.conf.shared").exists() and
                   "shared users" in http_port.get(node.directives["http_port"], "/readyz")[2])
        assert reply_to(node.port, "DBSIZE").startswith("NOAUTH")
        assert reply_to(node.port, "AUTH", "own", "own").startswith("LOADING")
    thaw(other)
    await_that(lambda: is_ready(node))
    assert accepts(node, "default", "secret") and reply_to(node.port, "DBSIZE").startswith("NOAUTH")


def test_a_node_that_has_lost_its_file_does_not_overwrite_its_own_users(make_node: MakeNode,
                                                                        tmp_path: pathlib.Path) -> None:
    users = tmp_path / "users.acl"
    users.write_text(text := "user own on >own +@all\nuser rescue on >rescue +@all\n")
    node, = form(make_node, "P", aclfile=users, cluster_local_state="user/rescue")
    await_saved_password([node])
    node.kill()
    (node.folder / "nodes.conf.shared").unlink()
    users.write_text(text)
    node.launch()
    with await_that(lambda: log_in(node.port, "rescue", "rescue")) as client:
        await_that(lambda: client.call("DBSIZE") == 0)
        for command in ("ACL SAVE", "CONFIG REWRITE"):
            assert proxies.error_of(client, *command.split()).startswith("LOADING")
    assert users.read_text() == text


def test_the_only_copy_is_not_replaced_by_a_state_without_a_password(make_node: MakeNode) -> None:
    node, = form(make_node, "P")
    await_saved_password([node])
    node.kill()
    file = node.folder / "nodes.conf.shared"
    file.write_bytes(file.read_bytes()[:-1])  # the last record has the password
    with pytest.raises(launcher.NotReady, match="lacks changes that this node has saved"):
        node.start()
    file.unlink()
    node.launch()
    await_that(lambda: "start it once with cluster-shared-state no" in node.log_text())
    assert reply_to(node.port, "DBSIZE").startswith("NOAUTH") and not is_ready(node)

    node.terminate()
    node.directives.update(cluster_shared_state="no", requirepass="secret")
    await_status([node.start()], state="off")
    node.terminate()
    node.directives.update(cluster_shared_state="yes")
    await_status([node.start()], state="active")
    assert status(node)["users"] == "1" and is_ready(node)


@pytest.mark.parametrize("lost", [False, True])
def test_a_start_without_sharing_counts_even_if_it_is_killed(make_node: MakeNode, lost: bool) -> None:
    node, = form(make_node, "P", appendonly="yes")
    await_saved_password([node])
    node.kill()
    file = node.folder / "nodes.conf.shared"
    if lost:
        file.unlink()
    node.directives.update(cluster_shared_state="no")
    node.environment["SKEIN_KILL_AT"] = "open.reign-written"
    node.launch()
    await_that(lambda: not node.is_running())
    node.kill()
    del node.environment["SKEIN_KILL_AT"]
    node.directives.update(cluster_shared_state="yes")
    await_status([node.start()], state="active")

    # A later loss is still noticed.
    node.call("CLUSTER", "SAVECONFIG")
    node.kill()
    file.unlink()
    node.launch()
    assert await_that(lambda: reply_to(node.port, "DBSIZE")).startswith("NOAUTH")


# ---- The previous release

@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
def test_nodes_of_the_previous_release_admit_a_restored_node_and_take_it_back(make_node: MakeNode) -> None:
    first, second, restored = nodes = clusters.form(
        [make(make_node, binary=binary) for binary in (PREVIOUS, PREVIOUS, None)])
    await_status(nodes, state="active", voters=3)
    restore = back_up(restored)
    await_that(lambda: first.call("ACL", "SETUSER", "app", "on", ">one"))
    restored.kill()
    restore()
    restored.start()
    restored.await_state("ok")
    await_that(lambda: accepts(restored, "app", "one") and restored.call("ACL", "SETUSER", "app", ">two"))

    restored.terminate()
    restored.binary = first.binary
    restored.start()
    await_that(lambda: restored.call("ACL", "SETUSER", "app", ">three") and accepts(second, "app", "three"))


@pytest.mark.slow
@pytest.mark.parametrize("revocation", ["DELUSER ops", "SETUSER ops <old >new", "SETUSER ops -acl"])
def test_a_user_cannot_undo_its_revocation_on_a_node_that_has_missed_it(make_node: MakeNode, revocation: str) -> None:
    *others, late = form(make_node, "PPP")
    grant = ("ACL", "SETUSER", "ops", "on", ">old", *EVERYTHING)
    late.call(*grant)
    late.terminate()
    others[0].call("ACL", *revocation.split())
    users = others[0].call("ACL", "LIST")
    start_with_outdated_users(late, others)
    with log_in(late.port, "ops", "old") as client:
        client.send(*grant)
        await_that(lambda: b"cmd=acl|setuser" in late.call("CLIENT", "LIST"))
        for node in others:
            thaw(node)
        with contextlib.suppress(ConnectionError), pytest.raises(resp.Error, match="^(NOPERM|TRYAGAIN) "):
            client.reply()
    late.call("CLUSTER", "SHARED-STATE", "DUMP")  # This request is decided after the other one.
    assert others[0].call("ACL", "LIST") == users
