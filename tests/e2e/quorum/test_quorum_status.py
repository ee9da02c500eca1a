"""What CLUSTER DOCTOR, /metrics, ops/status and the console show under write-commit quorum. The advice is run."""

import shutil
from typing import Any, Callable

import pytest

from conftest import skein_only
from support import doctor, harness
from support.browser import Page, get
from support.doctor import PATIENCE, apply, await_findings, findings
from support.quorum_trio import QUORUM, Factory, await_info, read, write
from support.waits import poll_until

pytestmark = skein_only


@pytest.fixture
def make_node(make_node: Callable[..., harness.Node]) -> Callable[..., harness.Node]:
    """Every node has a console."""
    return lambda name=None, **directives: make_node(name, http_port=harness.free_port(), **directives)


def metric(node: harness.Node, series: str) -> float | None:
    lines = get(node, "/metrics")[2].splitlines()
    return next((float(line.split()[-1]) for line in lines if line.startswith(series + " ")), None)


@pytest.mark.slow
@doctor.remedy("shard-down", "CLUSTER FORGET", "CLUSTER ADDSLOTSRANGE")
def test_a_healthy_cluster_and_a_lost_shard(make_groups: Factory) -> None:
    groups = make_groups((1, 1, 1), **QUORUM)
    nodes = [node for primary, replicas in groups for node in (primary, *replicas)]
    await_info(nodes, "in_sync", 2)
    await_info(nodes, "voters", 5)
    for node in nodes:
        await_findings(node, "", 0)
        assert metric(node, 'skein_quorum_state{state="on"}') == 1
        assert [metric(node, "skein_quorum_" + name) for name in ("in_sync_copies", "voters_reachable", "stopped")
                ] == [2, 5, 0]
    doctor.write_keys(nodes[2], tag="c")
    for node in nodes[:2]:
        node.kill()
    (finding,) = await_findings(nodes[2], "shard-down")
    apply(finding)
    (owner,) = [node for node in nodes if b"-p %d " % node.port in finding[b"commands"][-1]]
    assert read(owner) is None
    doctor.expect_keys(nodes[2], tag="c")


@doctor.remedy("quorum-partial", "CONFIG SET appendonly yes", "CONFIG SET write-commit")
def test_advice_completes_the_switch(make_groups: Factory) -> None:
    ((primary, replicas),) = make_groups((2,), appendonly="no", storage_shards=1)
    doctor.write_keys(primary)
    assert metric(primary, 'skein_quorum_state{state="off"}') == 1 and metric(primary, "skein_quorum_voters") is None
    primary.call("CONFIG", "SET", "appendonly", "yes")
    primary.call("CONFIG", "SET", "write-commit", "quorum")
    (finding,) = await_findings(primary, "quorum-partial")
    assert metric(primary, 'skein_quorum_state{state="starting"}') == 1
    apply(finding)
    await_info([primary, *replicas], "in_sync", 3)
    await_findings(primary, "", 0)
    doctor.expect_keys(primary)


@doctor.remedy("too-few-voters", "CLUSTER MEET")
@doctor.remedy("one-in-sync-copy", "CLUSTER REPLICATE")
def test_advice_adds_a_replica_and_a_voter(make_groups: Factory, make_node: Factory) -> None:
    ((primary, _),) = make_groups((0,), **QUORUM)
    doctor.write_keys(primary)
    for _ in range(2):
        new = make_node(**QUORUM).start()
        doctor.follow(primary, "too-few-voters", NEW_PORT=new.port)
        poll_until(lambda: primary.node_id().encode() in new.call("CLUSTER", "NODES"), PATIENCE)
    await_findings(primary, "too-few-voters", 0)
    await_findings(primary, "no-status", 0)
    apply(await_findings(primary, "one-in-sync-copy")[0])
    await_findings(primary, "", 0)
    doctor.expect_keys(primary)


@doctor.remedy("voter-majority-at-risk", "CLUSTER MEET")
@doctor.remedy("node-down", "CLUSTER FORGET")
def test_advice_replaces_a_voter(make_trio: Factory, make_node: Factory) -> None:
    primary, _, voter = make_trio()
    voter.kill()
    (finding,) = await_findings(primary, "voter-majority-at-risk")
    assert metric(primary, "skein_quorum_voters_reachable") == 2
    new = make_node(**QUORUM).start()
    apply(finding, NEW_PORT=new.port)
    await_findings(primary, "voter-majority-at-risk", 0)
    apply(await_findings(primary, "node-down")[0])
    await_findings(primary, "", 0)
    doctor.expect_keys(primary)


@doctor.remedy("too-few-in-sync", "CONFIG SET min-replicas-to-write")
def test_advice_lowers_min_replicas(make_trio: Factory) -> None:
    primary, replica, voter = make_trio(min_replicas_to_write=1)
    replica.kill()
    poll_until(lambda: metric(primary, "skein_quorum_stopped") == 1, PATIENCE)
    # A node reuses its status report for half a second, so the doctor may not know of the stop yet.
    (finding,) = await_findings(voter, "too-few-in-sync", saying="has stopped")
    apply(finding)
    assert read(primary) == b"kept"
    await_findings(voter, "one-in-sync-copy")
    doctor.expect_keys(primary)


@pytest.mark.parametrize("survivor, code", [(0, "no-voter-majority"), (1, "failover-without-majority")])
@doctor.remedy("past-takeover", "CLUSTER EVENTS")
def test_advice_recovers_from_a_lost_majority(make_trio: Factory, survivor: int, code: str) -> None:
    others = list(make_trio())
    node = others.pop(survivor)
    for other in reversed(others):
        other.kill()
    poll_until(lambda: any(one[b"severity"] == b"problem" for one in findings(node, code)), PATIENCE)
    apply(await_findings(node, code)[0])
    assert read(node) == b"kept"
    doctor.follow(node, "past-takeover")
    assert metric(node, "skein_quorum_takeovers") == 1
    doctor.expect_keys(node)


@doctor.remedy("no-voter-majority", "CLUSTER FAILOVER TAKEOVER ACCEPT-DATA-LOSS")
def test_advice_restores_a_serving_shards_voters(make_groups: Factory, make_node: Factory) -> None:
    ((primary, (replica,)),) = make_groups((1,), **QUORUM)
    voters = [make_node(**QUORUM).start() for _ in range(3)]
    for voter in voters:
        primary.call("CLUSTER", "MEET", "127.0.0.1", voter.port)
    await_info([primary, replica], "voters", 5)
    await_info([primary, replica], "in_sync", 2)
    write(primary, "kept")
    for voter in voters:
        voter.kill()
    (finding,) = await_findings(primary, "no-voter-majority")
    assert finding[b"severity"] == b"risk" and read(primary) == b"kept"
    apply(finding)
    assert read(replica) == b"kept"
    await_findings(replica, "no-voter-majority", 0)
    doctor.expect_keys(replica)


@doctor.remedy("failover-blocked", "CLUSTER FAILOVER FORCE")
def test_advice_elects_a_replica_that_does_not_stand(make_trio: Factory) -> None:
    primary, replica, voter = make_trio()
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    await_findings(voter, "failover-disabled")
    primary.kill()
    await_info([replica], "voters_reachable", 2)
    apply(await_findings(voter, "failover-blocked")[0])
    assert read(replica) == b"kept"
    assert not findings(replica, "past-takeover")
    doctor.expect_keys(replica)


@pytest.mark.slow
def test_advice_promotes_a_stale_replica_only_with_a_warning(make_trio: Factory) -> None:
    primary, replica, voter = make_trio()
    replica.kill()
    await_info([primary], "in_sync", 1)
    write(primary, "lost")
    await_findings(voter, "one-in-sync-copy")
    primary.kill()
    replica.start()
    await_info([replica], "in_sync", 1)
    poll_until(lambda: any(one[b"commands"] for one in findings(voter, "no-in-sync-copy")), PATIENCE,
               lambda: findings(voter))
    (finding,) = await_findings(voter, "no-in-sync-copy")
    assert finding[b"may-lose"].startswith(b"ACKNOWLEDGED WRITES") and b":%d" % primary.port in finding[b"fix"]
    apply(finding)
    assert read(replica) == b"kept"
    doctor.expect_keys(replica)


@pytest.mark.slow
def test_advice_restarts_a_shard_whose_only_copy_is_gone(make_trio: Factory) -> None:
    primary, replica, voter = make_trio()
    replica.kill()
    await_info([primary], "in_sync", 1)
    await_findings(voter, "node-down")
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    primary.start()
    # A stopped primary is flagged as failing, although it answers.
    poll_until(lambda: any(b"has lost its data" in one[b"text"] for one in findings(voter)), PATIENCE,
               lambda: findings(voter))
    apply(await_findings(voter, "no-in-sync-copy")[0])
    assert read(primary) is None
    await_findings(primary, "not-ready", 0)


@pytest.mark.parametrize("copied", [True, False])
def test_advice_restarts_a_shard_whose_directories_were_all_replaced(make_trio: Factory, copied: bool) -> None:
    primary, replica, _ = nodes = make_trio()
    for node in (primary, replica):
        node.freeze()
    for node in (primary, replica):
        node.kill()
        original = (node.folder / "appendonlydir").rename(node.folder / "original")
        if copied:
            shutil.copytree(original, node.folder / "appendonlydir")
    for node in (primary, replica):
        node.start()
    for node in nodes:
        poll_until(lambda: any(b"has lost its data" in one[b"text"] for one in findings(node, "no-in-sync-copy")),
                   PATIENCE, lambda: findings(node))
    (finding,) = await_findings(primary, "no-in-sync-copy")
    apply(finding)
    (owner,) = [node for node in nodes if b"-p %d " % node.port in finding[b"commands"][0]]
    assert read(owner) == (b"kept" if copied else None)
    await_info([primary, replica], "in_sync", 2)
    doctor.expect_keys(owner, doctor.KEYS if copied else 0)


def test_advice_ignores_a_replica_that_has_moved_to_another_shard(make_groups: Factory) -> None:
    (primary, (moved,)), (other, _), _ = make_groups((1, 1, 0), **QUORUM)
    await_info([primary, moved], "in_sync", 2)
    await_info([primary, moved, other], "voters", 5)
    primary.freeze()
    moved.call("CLUSTER", "REPLICATE", other.node_id())
    primary.kill()
    (finding,) = await_findings(other, "shard-down")
    assert not findings(other, "failover-pending") and moved.node_id().encode() not in b"".join(finding[b"commands"])


@pytest.mark.slow
@pytest.mark.parametrize("restarted", [True, False])
def test_advice_after_a_primary_was_forgotten(make_groups: Factory, restarted: bool) -> None:
    (primary, (replica,)), *others = groups = make_groups((1, 1, 1), **QUORUM)
    await_info([node for first, rest in groups for node in (first, *rest)], "voters", 5)
    await_info([primary, replica], "in_sync", 2)
    write(primary, "kept")
    forgotten, observer = primary.node_id(), others[0][0]
    primary.freeze()
    replica.kill()
    primary.kill()
    await_findings(observer, "shard-down")
    observer.call("CLUSTER", "FORGET", forgotten)
    for node, _ in others:
        poll_until(lambda: forgotten.encode() not in node.call("CLUSTER", "NODES"), PATIENCE)
    (finding,) = await_findings(observer, "shard-down")
    assert finding[b"fix"].endswith(b":%d." % replica.port) and finding[b"may-lose"].startswith(b"ALL KEYS")
    assert not findings(observer, "slots-unassigned") and not findings(observer, "node-down")
    if restarted:
        assert read(replica.start()) == b"kept"
    else:
        apply(finding)
        (owner,) = [node for node, _ in others if b"-p %d " % node.port in finding[b"commands"][-1]]
        assert read(owner) is None


def test_status_shows_the_mode_and_why_a_shard_has_stopped(make_trio: Factory) -> None:
    _, replica, voter = make_trio(min_replicas_to_write=1)

    def status() -> str:
        return harness.run([harness.admin_binary(), "status", "127.0.0.1:%d" % voter.port], check=False).stdout

    assert status().splitlines()[0].endswith("write-commit quorum on")
    replica.kill()
    poll_until(lambda: "stopped: an in-sync replica" in status(), PATIENCE)


@pytest.mark.skipif(not shutil.which("chromedriver"), reason="Chromium is not installed: run ops/install full")
def test_the_console_shows_copies_and_why_a_shard_has_stopped(make_trio: Factory, chromium: Any) -> None:
    primary, replica, voter = make_trio(min_replicas_to_write=1)
    page = Page(chromium, voter)
    page.await_that(lambda: "2 in-sync copies · 3 of 3 voters up" in page.text())
    assert "is in force" in page.texts(".quorum")[0] and "in sync" not in page.row(voter)
    replica.kill()
    page.await_that(lambda: "2 of 3 voters up · stopped: an in-sync replica has failed" in page.text())
    page.resize(390)
    assert not page.is_too_wide()
    page.resize(1280)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 0)
    page.await_that(lambda: "1 in-sync copy · 2 of 3 voters up" in page.text() and "stopped:" not in page.text())
    assert "failed" in page.row(replica) and "in sync" not in page.row(replica)
    assert "in sync" in page.row(primary) and "not in sync" not in page.row(primary)
    assert not page.complaints()
