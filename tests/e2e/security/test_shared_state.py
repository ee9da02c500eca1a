"""cluster-shared-state: users, settings and functions belong to the cluster."""

import concurrent.futures
import errno
import hashlib
import json
import logging
import pathlib
import threading
from typing import Any, Callable

import pytest
from redis.cluster import RedisCluster

import faulty_disk
import launcher
import resp
from conftest import skein_only
from support import clusters, doctor, harness, scaled
from support.clusters import replicate
from support.logins import SECRET, accepts, library, log_in_as
from support.replicas import linked
from support.shared_state import EVERYTHING, SHARED, await_status, setting, status
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]


def error(node: harness.Node, *words: Any) -> str:
    with node.client(60) as client, pytest.raises(resp.Error) as raised:
        client.call(*words)
    return str(raised.value)


def admin(command: str, node: harness.Node, *words: Any, check: bool = True) -> Any:
    return harness.run([harness.admin_binary(), command, "127.0.0.1:%d" % node.port, *words], check=check)


def libraries(node: harness.Node) -> set[str]:
    return {entry[-1].decode() for entry in node.call("FUNCTION", "LIST", "WITHCODE")}


@pytest.fixture
def make_sharing(make_cluster: Factory) -> Factory:
    def make(count: int = 3, **directives: Any) -> list[harness.Node]:
        nodes: list[harness.Node] = make_cluster(count, **SHARED, **directives)
        await_status(nodes, state="active", voters=count)
        return nodes

    return make


@pytest.mark.core
def test_changes_reach_nodes_that_are_down_or_new_and_survive_a_restart(
        make_sharing: Factory, make_node: Factory) -> None:
    nodes = make_sharing(cluster_require_full_coverage="no", cluster_node_timeout=4000)
    nodes[0].call("ACL", "SETUSER", "old", "on", ">one", *EVERYTHING)
    nodes[1].call("FUNCTION", "LOAD", library("gone", 1))
    await_that(lambda: all(accepts(node, "old", "one") and libraries(node) == {library("gone", 1)} for node in nodes))

    nodes[2].call("SAVE")
    nodes[2].kill()
    admin("acl", nodes[0], "setuser", "app", "on", ">two", *EVERYTHING)
    assert "Nodes that are down or join later" in admin("config", nodes[0], "set", "timeout", "900").stdout
    assert nodes[1].call("ACL", "DELUSER", "old", "unknown") == 1
    nodes[0].call("FUNCTION", "DELETE", "gone")
    nodes[0].call("FUNCTION", "LOAD", library("kept", 2))
    nodes[2].start()
    nodes.append(make_node(user="stale on nopass +@all", **SHARED).start())
    clusters.meet(nodes[3], nodes[0])

    def has_users_and_settings(node: harness.Node) -> bool:
        return node.call("ACL", "USERS") == [b"app", b"default"] and accepts(node, "app", "two") and setting(
            node, "timeout") == "900"

    await_that(lambda: all(has_users_and_settings(node) and libraries(node) == {library("kept", 2)} for node in nodes))
    for node in nodes:
        node.kill()
    for node in nodes:  # the first has nobody to ask
        assert has_users_and_settings(node.start())
    await_that(lambda: all(libraries(node) == {library("kept", 2)} for node in nodes))
    for node in nodes:
        assert b"two" not in (node.folder / "nodes.conf.shared").read_bytes()


def test_a_client_may_send_a_command_to_every_node(make_sharing: Factory) -> None:
    nodes = make_sharing()
    nodes[0].call("ACL", "SETUSER", "app", "on", ">old", ">new")

    def on_all(*words: str) -> list[Any]:
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            return list(pool.map(lambda node: node.call(*words), nodes))

    assert on_all("ACL", "SETUSER", "app", "<old", "(~a +get)") == [b"OK"] * 3
    assert len(nodes[1].call("ACL", "GETUSER", "app")[-1]) == 1  # its selectors
    assert "does not exist" in error(nodes[1], "ACL", "SETUSER", "app", "<mistyped")
    assert on_all("FUNCTION", "LOAD", library("f", 1)) == [b"f"] * 3
    assert "already exists" in error(nodes[2], "FUNCTION", "LOAD", library("f", 2))
    assert "already exists" in error(nodes[2], "FUNCTION", "LOAD", library("g", 2, function="f"))
    assert "Error compiling" in error(nodes[2], "FUNCTION", "LOAD", library("g", "("))
    dump = nodes[2].call("FUNCTION", "DUMP")
    assert on_all("FUNCTION", "DELETE", "f") == [b"OK"] * 3
    assert "not found" in error(nodes[0], "FUNCTION", "DELETE", "g")
    nodes[0].call("FUNCTION", "RESTORE", dump)
    await_that(lambda: [node.call("FCALL", "f", 0) for node in nodes] == [1] * 3)
    assert sorted(on_all("ACL", "DELUSER", "app")) == [0, 0, 1]

    with nodes[0].client() as client:
        replies = client.pipeline([("MULTI",), ("ACL", "SETUSER", "a"), ("FUNCTION", "FLUSH"), ("EXEC",),
                                   ("FUNCTION", "FLUSH"), ("PING",)])
    assert replies[3][0] == b"OK" and "a transaction cannot" in str(replies[3][1]) and replies[4:] == [b"OK", b"PONG"]
    await_that(lambda: not any(map(libraries, nodes)))


def test_deleting_a_user_disconnects_its_clients_everywhere(make_sharing: Factory) -> None:
    nodes = make_sharing(2)
    nodes[0].call("ACL", "SETUSER", "app", "on", ">one", *EVERYTHING)
    with nodes[0].client() as own, nodes[1].client() as other:
        for client in (own, other):
            client.call("AUTH", "app", "one")
        assert own.call("ACL", "DELUSER", "app") == 1
        assert own.at_end() and other.at_end()


@doctor.remedy("shared-state")
def test_a_running_cluster_starts_sharing_only_when_its_nodes_agree(make_cluster: Factory) -> None:
    nodes = make_cluster(3, cluster_secret=SECRET, cluster_shared_state="no")
    doctor.write_keys(nodes[0])
    nodes[1].call("ACL", "SETUSER", "extra", "on", ">one", *EVERYTHING)
    nodes[2].call("FUNCTION", "LOAD", library("f", 1))
    nodes[0].call("CONFIG", "SET", "cluster-shared-state", "yes")
    doctor.await_findings(nodes[1], "shared-state", saying="has cluster-shared-state off")
    admin("config", nodes[0], "set", "cluster-shared-state", "yes")
    await_status(nodes, state="blocked")
    doctor.await_findings(nodes[0], "unequal-users", saying="(extra)")
    doctor.await_findings(nodes[0], "unequal-libraries")
    assert [accepts(node, "extra", "one") for node in nodes] == [False, True, False]

    admin("acl", nodes[0], "deluser", "extra")
    doctor.apply(doctor.await_findings(nodes[0], "shared-state", saying="the function libraries of")[0])
    assert [bool(libraries(node)) for node in nodes] == [False, False, True]
    for node in nodes[:2]:
        node.call("FUNCTION", "LOAD", library("f", 1))
    await_status(nodes, state="active", libraries=1, users=1)
    doctor.expect_keys(nodes[0])

    # What changes while sharing is off is not undone by turning it on again.
    nodes[0].call("ACL", "SETUSER", "app", "on", ">one")
    admin("config", nodes[0], "set", "cluster-shared-state", "no")
    await_that(lambda: not any((node.folder / "nodes.conf.shared").exists() for node in nodes))
    assert [node.call("ACL", "DELUSER", "app") for node in nodes] == [1, 1, 1]
    admin("config", nodes[0], "set", "cluster-shared-state", "yes")
    await_status(nodes, state="active", users=1)


@pytest.mark.parametrize("remedy", ["discard", "take"])
def test_a_node_that_missed_turning_it_off_does_not_bring_old_users_back(make_sharing: Factory, remedy: str) -> None:
    *others, stale = nodes = make_sharing()
    stale.call("ACL", "SETUSER", "revoked", "on", ">one")
    stale.terminate()
    for node in others:
        node.call("CONFIG", "SET", "cluster-shared-state", "no")
        await_status([node], state="off")
        node.call("ACL", "DELUSER", "revoked")
    for node in others:
        node.call("CONFIG", "SET", "cluster-shared-state", "yes")
    stale.start()
    await_that(lambda: all(status(node)["state"] in ("blocked", "active") for node in others))
    assert not any(accepts(node, "revoked", "one") for node in others)
    doctor.await_findings(others[0], "shared-state", saying="turn the directive off and on there")
    if remedy == "discard":
        stale.call("CONFIG", "SET", "cluster-shared-state", "no")
        await_status([stale], state="off")
        stale.call("ACL", "DELUSER", "revoked")
        stale.call("CONFIG", "SET", "cluster-shared-state", "yes")
    else:
        for node in others:
            node.terminate()
            (node.folder / "nodes.conf.shared.old").unlink()
            node.start()
    await_status(nodes, state="active", users=1 if remedy == "discard" else 2)


def test_a_node_that_is_off_is_named_by_the_tool_and_can_share_again(make_sharing: Factory) -> None:
    nodes = make_sharing()
    nodes[0].call("ACL", "SETUSER", "app", "on", ">one")
    nodes[2].call("CONFIG", "SET", "cluster-shared-state", "no")
    await_status(nodes[2:], state="off")
    done = admin("acl", nodes[0], "deluser", "app", check=False)
    assert done.returncode == 1 and "Not changed: 127.0.0.1:%d\n" % nodes[2].port in done.stdout, done.stdout
    nodes[2].call("CONFIG", "SET", "cluster-shared-state", "yes")
    await_status(nodes, state="active", users=1)


def test_merging_an_outdated_acl_file_applies_only_its_own_changes(make_node: Factory, tmp_path: pathlib.Path) -> None:
    files = [tmp_path / name for name in ("first.acl", "second.acl")]
    for file in files:
        file.write_text("user app on >old\n")
    first, second = nodes = [make_node(aclfile=file, **SHARED) for file in files]
    clusters.form(nodes)
    await_status(nodes, state="active", voters=2)
    first.call("ACL", "SETUSER", "app", "resetpass", ">new")
    first.call("ACL", "SETUSER", "later", "on", ">one")
    first.call("ACL", "SAVE")
    first.call("ACL", "LOAD")
    second.terminate()
    files[1].write_text("user app on >old\nuser added on >one\n")
    second.start().call("CLUSTER", "SHARED-STATE", "MERGE-ACLFILE")
    assert first.call("ACL", "USERS") == [b"added", b"app", b"default", b"later"] and accepts(first, "app", "new")

    second.call("ACL", "SETUSER", "revoked", "on", ">one")
    second.call("ACL", "SAVE")
    first.call("ACL", "DELUSER", "revoked")
    second.call("CLUSTER", "SHARED-STATE", "MERGE-ACLFILE")
    assert not accepts(first, "revoked", "one")


@pytest.mark.slow
def test_a_minority_refuses_changes_until_the_lost_nodes_are_forgotten(make_sharing: Factory) -> None:
    survivor, *lost = make_sharing()
    ids = [node.node_id() for node in lost]
    for node in lost:
        node.kill()
    assert error(survivor, "ACL", "SETUSER", "app").startswith("TRYAGAIN")
    assert "CLUSTER FORGET" in status(survivor)["waiting_for"] and survivor.call("ACL", "USERS") == [b"default"]
    for node_id in ids:
        survivor.call("CLUSTER", "FORGET", node_id)
    assert survivor.call("ACL", "SETUSER", "app") == b"OK"


def test_a_new_password_is_confirmed_on_every_node(make_sharing: Factory) -> None:
    nodes = make_sharing()
    for command, *words in (("config", "set", "requirepass", "one"),
                            ("config", "set", "requirepass", "two", "-a", "one"),
                            ("acl", "setuser", "default", "resetpass", ">three", "-a", "two")):
        outcome = json.loads(admin(command, nodes[0], *words, "--json").stdout)
        assert (len(outcome["changed"]), outcome["unknown"]) == (3, []), words


def test_a_node_that_cannot_save_the_state_is_told_to_repair_its_disk(
        make_sharing: Factory, faulty_calls: pathlib.Path, tmp_path: pathlib.Path) -> None:
    first, _, full = nodes = make_sharing()
    disk = faulty_disk.Disk(faulty_calls, full.folder / "nodes.conf.shared", tmp_path / "faults")
    full.terminate()
    full.environment.update(disk.environment())
    full.start()
    await_status(nodes, state="active", voters=3)
    disk.set(*("%s fail %d" % (call, errno.ENOSPC) for call in ("write", "pwrite", "fsync", "fdatasync")))
    await_that(lambda: first.call("ACL", "SETUSER", "app", "on", ">one", *EVERYTHING))
    (finding,) = doctor.await_findings(first, "shared-state", saying="No space left")
    assert b"Free space" in finding[b"fix"] and finding[b"runbook"] == b"ops/runbooks/disk-full.md", finding[b"text"]
    disk.set()
    doctor.await_findings(first, "shared-state", 0)
    await_that(lambda: accepts(full, "app", "one"))


def test_the_way_back_after_a_lock_out(make_sharing: Factory) -> None:
    nodes = make_sharing()
    admin("config", nodes[0], "set", "maxclients", "500")
    nodes[0].call("ACL", "SETUSER", "default", "off")
    assert error(nodes[1], "PING").startswith("NOAUTH")
    nodes[1].terminate()
    nodes[1].directives.update(cluster_local_state=["user/rescue", "setting/maxclients"], maxclients=900,
                               user="rescue on >temporary ~* +@all")
    log_in_as(nodes[1], "rescue", "temporary")
    nodes[1].start()
    assert setting(nodes[1], "maxclients") == "900" and not accepts(nodes[0], "rescue", "temporary")
    nodes[1].call("ACL", "SETUSER", "default", "on", "resetpass", ">new")
    await_that(lambda: all(accepts(node, "default", "new") for node in nodes))


@pytest.mark.slow
def test_settings(make_sharing: Factory) -> None:
    first, second = nodes = make_sharing(2)
    first.call("CLUSTER", "SHARED-STATE", "SET", "MAXMEMORY", "1gb", "save", "900 1", "lua-time-limit", 7)
    assert status(second)["settings"] == "busy-reply-threshold,maxmemory,save"
    await_that(lambda: setting(second, "maxmemory") == str(1 << 30) and setting(second, "save") == "900 1")
    second.call("CONFIG", "SET", "maxmemory", "2gb")
    assert setting(first, "maxmemory") == str(1 << 30)
    admin("config", first, "set", "maxmemory", "1gb", "masterauth", "own")
    await_that(lambda: setting(second, "maxmemory") == str(1 << 30) and setting(second, "masterauth") == "own")
    for name in ("masterauth", "cluster-secret", "dir", "port", "availability-zone", "appendonly", "unknown"):
        assert "ERR" in error(first, "CLUSTER", "SHARED-STATE", "SET", name, "1")
    assert admin("config", first, "set", "maxmemory", "much", check=False).returncode == 2
    assert admin("acl", first, "deluser", "app", "--only", first.node_id(), check=False).returncode == 2

    # Every value that CONFIG GET shows can be shared.
    names = {name.decode() for name in first.call("CLUSTER", "SHARED-STATE", "DIRECTIVES")}
    for name in names:
        first.call("CLUSTER", "SHARED-STATE", "SET", name, setting(first, name))
    assert [status(node)["last_error"] for node in nodes] == ["", ""]
    first.call("CLUSTER", "SHARED-STATE", "UNSET", *names - {"requirepass"})
    second.terminate()
    assert setting(second.start(), "maxmemory") == "0"


def test_only_authenticated_members_and_administrators_get_the_state(make_sharing: Factory, make_node: Factory) -> None:
    with pytest.raises(launcher.NotReady, match="without 'cluster-secret'"):
        make_node(cluster_shared_state="yes").start()
    member, = make_sharing(1)
    member.call("ACL", "SETUSER", "app", "on", ">one", "+cluster")
    stranger = make_node(cluster_shared_state="yes", cluster_secret=SECRET[::-1]).start()
    stranger.call("CLUSTER", "MEET", "127.0.0.1", member.port)
    await_that(lambda: "proof" in member.cluster_info()["cluster_bus_closes"], member.cluster_info)
    assert stranger.call("ACL", "USERS") == [b"default"]
    assert not accepts(member, "(cluster member)", "x" * 32)
    log_in_as(member, "app", "one")
    for words in (("DUMP",), ("SET", "hz", 20), ("UNSET", "hz"), ("RESTORE", "user/app", "on"), ("MERGE-ACLFILE",)):
        assert error(member, "CLUSTER", "SHARED-STATE", *words).startswith("NOPERM")


def test_a_damaged_file_is_refused_and_can_be_deleted(make_sharing: Factory) -> None:
    nodes = make_sharing()
    nodes[0].call("ACL", "SETUSER", "app", "on", ">one")
    nodes[1].kill()
    file = nodes[1].folder / "nodes.conf.shared"
    file.write_bytes(file.read_bytes().replace(b"user/default", b"user/dEfault"))
    with pytest.raises(launcher.NotReady, match="is damaged. Delete the file"):
        nodes[1].start()
    file.unlink()
    nodes[1].start()
    await_that(lambda: accepts(nodes[1], "app", "one"))


@pytest.mark.slow
def test_acl_files_and_idle_traffic(make_sharing: Factory, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "users.acl"
    file.write_text("user a on >a\nuser b on >b\nuser c on >c\n")
    first, second = make_sharing(2, aclfile=file, cluster_node_timeout=60000)
    first.call("ACL", "SETUSER", "added", "on")
    first.call("ACL", "SETUSER", "a", "off")
    file.write_text("user a on >a\nuser b on >changed\n")
    second.call("CLUSTER", "SHARED-STATE", "MERGE-ACLFILE")
    assert first.call("ACL", "USERS") == [b"a", b"added", b"b", b"default"]
    assert accepts(first, "b", "changed") and not accepts(first, "a", "a")

    digest = hashlib.sha256(b"many").hexdigest()
    file.write_text("".join("user u%d on #%s ~%d:* +@all\n" % (number, digest, number) for number in range(10000)))
    with first.client(120) as client:
        await_that(lambda: client.call("ACL", "LOAD"), timeout=120)  # INDOUBT on a busy machine
    await_status([second], users=10001)
    assert accepts(second, "u9999", "many") and not accepts(second, "b", "changed")

    def counters() -> tuple[int, int]:
        info = first.cluster_info()
        return int(info["cluster_stats_messages_catalog_sent"]), int(info["cluster_bus_bytes_sent"])

    before = counters()
    await_that(lambda: counters()[0] >= before[0] + 2)
    assert counters()[1] - before[1] < 200_000  # the users take over 1 MB


@pytest.mark.slow
def test_backup_and_restore(make_sharing: Factory, make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    source = make_sharing(2)[0]
    doctor.write_keys(source)
    source.call("ACL", "SETUSER", "app", "on", ">one", "~app:*", "+get")
    source.call("FUNCTION", "LOAD", library("f", 1))
    admin("config", source, "set", "timeout", "900")
    admin("backup", source, tmp_path / "plain")
    admin("config", source, "set", "requirepass", "secret")
    admin("backup", source, tmp_path / "whole", "--shared-state", "-a", "secret")
    assert "user/" not in (tmp_path / "plain" / "MANIFEST").read_text()

    def restore(name: str, node: harness.Node) -> Any:
        return harness.run([harness.admin_binary(), "restore", tmp_path / name, "127.0.0.1:%d" % node.port,
                            "--shared-state"], check=False)

    unshared, = make_cluster(1)
    assert restore("whole", unshared).returncode == 2 and unshared.call("DBSIZE") == 0
    targets = make_sharing(3)
    targets[0].call("ACL", "SETUSER", "other", "on")
    assert restore("plain", targets[0]).returncode == 2
    done = restore("whole", targets[0])
    assert done.returncode == 0, done.stdout
    for node in targets:
        assert error(node, "PING").startswith("NOAUTH") and accepts(node, "app", "one")
        log_in_as(node, "default", "secret")
        assert node.call("ACL", "USERS") == [b"app", b"default"] and setting(node, "timeout") == "900"
        assert libraries(node) == {library("f", 1)}
    doctor.expect_keys(targets[0])


def test_a_primary_that_restarts_empty_does_not_write_before_its_replica_is_back(make_sharing: Factory,
                                                                                 make_node: Factory) -> None:
    primary, = make_sharing(1)
    replica = make_node(appendonly="yes", **SHARED).start()
    clusters.meet(replica, primary)
    replicate(replica, primary)
    primary.call("FUNCTION", "LOAD", library("f", 1))
    doctor.write_keys(primary, replicas=1)
    replica.terminate()
    primary.kill()
    primary.start()
    await_that(lambda: "waits for a replica" in status(primary)["last_error"], primary.log_text)
    replica.start()
    await_that(lambda: libraries(primary) and (linked(primary) or linked(replica)), primary.log_text, 60)
    doctor.expect_keys(primary if linked(replica) else replica)


def test_the_chart_passes_its_secrets_on(make_node: Factory, tmp_path: pathlib.Path) -> None:
    """The files of `skein-admin kubernetes secrets`, and the command of its container reload."""
    secret = tmp_path / "files" / "secret"
    secret.mkdir(parents=True)

    def write_files(pod: int, password: str) -> pathlib.Path:
        (secret / "password").write_text(password)
        folder = tmp_path / ("pod-%d" % pod)
        folder.mkdir(exist_ok=True)
        harness.run([harness.admin_binary(), "kubernetes", "secrets", "--files", secret.parent, "--folder", folder])
        return folder

    nodes = [make_node(aclfile=write_files(pod, "first") / "users.acl", cluster_local_state="user/skein-reload",
                       **SHARED)
             for pod in range(2)]
    for node in nodes:
        log_in_as(node, "default", "first")
    clusters.form(nodes)
    nodes[0].call("ACL", "SETUSER", "app", "on", ">one")
    assert not [one for one in doctor.findings(nodes[0]) if one[b"code"] in (b"unequal-users", b"weaker-access")]
    log_in_as(nodes[1], "skein-reload", (write_files(1, "second") / "password").read_text())
    nodes[1].call("CLUSTER", "SHARED-STATE", "MERGE-ACLFILE")
    assert accepts(nodes[0], "default", "second") and accepts(nodes[0], "app", "one")
    assert not accepts(nodes[0], "default", "first")


@pytest.mark.slow
def test_a_client_stays_logged_in_through_rotation_growth_and_failovers(make_node: Factory) -> None:
    """No node has masterauth, and the new ones start without any password."""
    def start() -> harness.Node:
        node: harness.Node = make_node(cluster_auto_balance="yes", cluster_auto_balance_delay=0, hz=100,
                                       cluster_primaries=2, cluster_replicas=1, **SHARED)
        log_in_as(node, "default", "root")
        return node.start()

    nodes = [start() for _ in range(4)]
    clusters.introduce(nodes[0], nodes[1:])
    await_that(lambda: sum(map(linked, nodes)) == 2)
    nodes[0].call("ACL", "SETUSER", "app", "on", ">old", "~counter:*", "+@all", "-@admin")
    nodes[1].call("CONFIG", "SET", "requirepass", "root")
    next(node for node in nodes if not linked(node)).call(
        "FUNCTION", "LOAD", "#!lua name=count\nredis.register_function('count', function(keys) "
                            "return redis.call('INCR', keys[1]) end)")
    logging.getLogger("redis.cluster").setLevel(logging.CRITICAL)
    rounds = {"old": 0, "new": 0}
    stops = {password: threading.Event() for password in rounds}

    def count(password: str) -> None:
        with RedisCluster(host="127.0.0.1", port=nodes[0].port, username="app", password=password, socket_timeout=30,
                          cluster_error_retry_attempts=100) as client:
            while not stops[password].wait(0.01):
                for number in range(20):
                    assert client.fcall("count", 1, "counter:%s:%d" % (password, number)) == rounds[password] + 1
                rounds[password] += 1

    def await_rounds(password: str, client: "concurrent.futures.Future[None]") -> None:
        wanted = rounds[password] + 2
        await_that(lambda: rounds[password] >= wanted or client.done(), timeout=60)
        assert not client.done(), client.exception()

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        try:
            old = pool.submit(count, "old")
            await_rounds("old", old)
            nodes[2].call("ACL", "SETUSER", "app", ">new")
            new = pool.submit(count, "new")
            await_rounds("new", new)
            stops["old"].set()
            old.result()
            nodes[3].call("ACL", "SETUSER", "app", "<old")

            nodes += [start(), start()]
            clusters.introduce(nodes[0], nodes[4:])
            await_that(lambda: all(status(node)["state"] == "active" for node in nodes))
            nodes[0].call("CLUSTER", "SHARED-STATE", "SET", "cluster-primaries", 3)
            await_that(lambda: max(len(scaled.slots(node)) for node in nodes[4:]) >= harness.SLOTS // 3 and
                       sum(map(linked, nodes)) == 3, nodes[0].log_text, 120)
            for replica in [node for node in nodes if linked(node)]:
                await_rounds("new", new)
                await_that(lambda: not linked(replica) or replica.call("CLUSTER", "FAILOVER"))
                await_that(lambda node=replica: scaled.slots(node), replica.log_text, 60)  # type: ignore[misc]
            await_that(lambda: sum(map(linked, nodes)) == 3)
            await_rounds("new", new)
        finally:
            for stop in stops.values():
                stop.set()
        new.result()
    assert not any(accepts(node, "app", "old") for node in nodes)
