"""skein-admin switchover, promote and rejoin."""

import json
import os
import pathlib
import re
import signal
import subprocess
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import doctor, harness, http_port, retention
from support.admin_tool import Factory, admin, admin_json, at
from support.change_streams import changed, rebuilt
from support.migrations import Appender
from support.standbys import KEY, PATIENCE, UNSHARDED, await_same, interrupt, role, single_nodes, site, writable
from support.typed_keys import call_all
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
POINTS = re.findall(r'"switchover\.(?!cancelled)(\w+)"', (harness.ROOT / "storage/base/kill_point.h").read_text())


@pytest.mark.parametrize("roles, layout", [("PP0", {"storage_shards": 2}), ("P0", UNSHARDED)],
                         ids=["sharded", "unsharded"])
def test_a_switchover_loses_and_copies_nothing(make_node: Factory, start_link: Factory, roles: str,
                                               layout: dict[str, Any]) -> None:
    east, west = site(make_node, roles, **layout), site(make_node, **layout)
    link, writer = start_link(east[0], west[0]), Appender([east[0], west[0]], KEY)
    copies = link.copies()
    writer.start()
    for source, target in (east[0], west[0]), (west[0], east[0]):
        writer.await_more()
        assert "Would make" in admin("switchover", at(source), at(target), "--dry-run") and writable(source)
        assert admin_json("switchover", at(source), at(target))["primary"] == at(target)
        assert writable(target) and not writable(source)
        goal = target.call("LLEN", KEY)
        await_that(lambda: source.call("LLEN", KEY) > goal, link.output)
    writer.check(east[0])
    await_same(east, west)
    assert link.copies() == copies


def test_a_switchover_continues_from_every_step(make_node: Factory, start_link: Factory) -> None:
    source, target = single_nodes(make_node)
    start_link(source, target).stop()
    assert len(POINTS) == 5
    for count, point in enumerate(POINTS, 1):
        assert source.call("RPUSH", KEY, point) == count
        interrupt(point, at(source), at(target))
        source.kill()
        source.start().await_state("ok")
        assert not writable(source) and writable(target) == (point == "promoted")
        assert source.call("LLEN", KEY) == count
        for _ in range(2):
            assert "Copied" not in admin("switchover", at(source), at(target))
        assert (role(source), role(target)) == ("standby", "primary")
        source, target = target, source
    assert source.call("LLEN", KEY) == len(POINTS) and start_link(source, target).copies() == 0


@doctor.remedy("switchover-unfinished")
def test_an_unfinished_switchover_is_reported_and_cancelled(make_node: Factory, start_link: Factory) -> None:
    source, target = single_nodes(make_node)
    doctor.write_keys(source)
    link = start_link(source, target)
    interrupt("reversed", at(source), at(target))
    doctor.follow(source, "switchover-unfinished")
    interrupt("cancelled", at(source), at(target), "--cancel")
    assert "being cancelled" in admin("switchover", at(source), at(target), code=2) and writable(source)
    admin("switchover", at(source), at(target), "--cancel")
    doctor.await_findings(source, "switchover-unfinished", 0)
    doctor.write_keys(source, prefix="later")
    admin("switchover", at(source), at(target))
    doctor.expect_keys(target, 2 * doctor.KEYS)
    assert "again" not in link.output()


def test_a_switchover_that_wakes_up_after_its_cancellation_stops(make_node: Factory, start_link: Factory) -> None:
    source, target = single_nodes(make_node)
    start_link(source, target).stop()
    with subprocess.Popen([harness.admin_binary(), "switchover", at(source), at(target)], stderr=subprocess.PIPE,
                          env={**os.environ, "SKEIN_STOP_AT": "switchover.reversed"}, text=True) as late:
        try:
            os.waitid(os.P_PID, late.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            admin("switchover", at(source), at(target), "--cancel")
            late.send_signal(signal.SIGCONT)
            assert "has been cancelled" in late.communicate(timeout=PATIENCE)[1]
        finally:
            late.kill()
    assert writable(source) and not writable(target)


def test_a_switchover_needs_every_node_of_the_source(make_node: Factory, start_link: Factory) -> None:
    (source, replica), (target,) = site(make_node, "P0"), site(make_node)
    assert "is not the standby" in admin("switchover", at(source), at(target), code=2)
    start_link(source, target)
    replica.kill()
    assert at(replica) in admin("switchover", at(source), at(target), "--retry-for", 1, code=1)
    assert role(source) == "primary" and not writable(target)


@pytest.mark.parametrize("history", [True, False], ids=["with history", "without"])
def test_a_former_source_saves_its_unsent_writes(make_node: Factory, start_link: Factory, tmp_path: pathlib.Path,
                                                 history: bool) -> None:
    (east, west), file = single_nodes(make_node), tmp_path / "unsent.jsonl"
    began = retention.moment()
    link = start_link(east, west)
    east.call("RPUSH", KEY, "sent")
    await_same([east], [west])
    link.kill()
    cut = retention.moment()
    east.call("RPUSH", KEY, "unsent")
    if not history:
        retention.drop_history(east)
    east.kill()

    assert "--accept-data-loss" in admin("promote", at(west), code=2)
    assert "may be lost" in admin("promote", at(west), "--dry-run") and not writable(west)
    for _ in range(2):
        (shard,) = admin_json("promote", at(west), "--accept-data-loss")["shards"]
        assert shard["slots"] == "0-16383" and began <= shard["complete_until_ms"] <= cut
    west.call("RPUSH", KEY, "new")

    east.start().await_state("ok")
    assert "has been promoted" in admin("standby", at(east), at(west), "--dry-run", code=2)
    assert "was not promoted" in admin("rejoin", at(east), at(west), "--save-to", file, code=2)
    assert "exists" in admin("rejoin", at(west), at(east), "--save-to", tmp_path, code=2) and writable(east)
    admin("rejoin", at(west), at(east), "--save-to", file)
    lines = [json.loads(text) for text in file.read_text().splitlines()]
    if history:
        assert changed(lines) == [("rpush", KEY, "unsent")]
    else:
        assert list(rebuilt(lines)[0, KEY.encode()]["value"]) == [b"sent", b"unsent"]
    with pytest.raises(resp.Error, match="LOADING"):
        east.call("LLEN", KEY)
    assert "no complete copy of 16384 slots" in admin("promote", at(east), "--accept-data-loss", code=2)
    start_link(east, west)
    assert east.call("LRANGE", KEY, 0, -1) == [b"sent", b"new"] and not writable(east)


@pytest.mark.core
@doctor.remedy("two-sources")
def test_the_link_stops_a_former_source(make_node: Factory, start_link: Factory, tmp_path: pathlib.Path) -> None:
    east, west = single_nodes(make_node)
    doctor.write_keys(east)
    link = start_link(east, west)
    east.kill()
    admin("promote", at(west), "--accept-data-loss")
    west.call("SET", "expiring", 1, "PX", 1)
    await_that(lambda: west.call("DBSIZE") == doctor.KEYS)
    east.start().await_state("ok")
    link.await_text("waiting for skein-admin rejoin")
    assert writable(west) and not writable(east)
    for node in east, west:
        doctor.follow(node, "two-sources")
    admin("rejoin", at(west), at(east), "--save-to", tmp_path / "unsent.jsonl")
    doctor.write_keys(west, prefix="later")
    await_same([west], [east])
    for node in east, west:
        doctor.await_findings(node, "two-sources", 0)
    doctor.expect_keys(west, 2 * doctor.KEYS)


def test_an_operator_can_keep_the_former_source(make_node: Factory, start_link: Factory) -> None:
    east, west = single_nodes(make_node)
    link = start_link(east, west)
    admin("promote", at(west), "--accept-data-loss")
    link.await_text("refuses writes")
    admin("promote", at(east), "--accept-data-loss")
    for node in east, west:
        doctor.await_findings(node, "two-sources", saying="accept writes")
    assert writable(east) and writable(west)


def test_promoting_a_source_before_the_link_stops_it_says_what_to_do(make_node: Factory, start_link: Factory) -> None:
    east, west = single_nodes(make_node)
    start_link(west, east).stop()
    admin("switchover", at(west), at(east))
    start_link(east, west).stop()
    admin("promote", at(west), "--accept-data-loss")
    assert "run promote again" in admin("promote", at(east), "--accept-data-loss")
    link = start_link(east, west, until="refuses writes")
    admin("promote", at(east), "--accept-data-loss")
    link.await_text("and accept writes")
    assert writable(east) and writable(west)


def test_a_source_that_was_kept_stays_writable_after_a_drill(make_node: Factory, start_link: Factory) -> None:
    (east, west), (north,) = single_nodes(make_node), site(make_node)
    link = start_link(east, west)
    admin("promote", at(west), "--accept-data-loss")
    link.await_text("refuses writes")
    admin("promote", at(east), "--accept-data-loss")
    link.stop()
    start_link(east, north)
    admin("switchover", at(east), at(north))
    admin("switchover", at(north), at(east))
    start_link(east, west, until="waiting for skein-admin rejoin")
    assert writable(east) and writable(west)


@pytest.mark.parametrize("point", ["fenced", "reversed"])
def test_a_switchover_that_gives_up_lets_the_source_write(make_node: Factory, start_link: Factory, point: str) -> None:
    source, target = single_nodes(make_node)
    start_link(source, target).stop()
    with subprocess.Popen([harness.admin_binary(), "switchover", at(source), at(target), "--retry-for", "1"], text=True,
                          stderr=subprocess.PIPE, env={**os.environ, "SKEIN_STOP_AT": "switchover." + point}) as tool:
        try:
            os.waitid(os.P_PID, tool.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            target.kill()
            tool.send_signal(signal.SIGCONT)
            said = tool.communicate(timeout=PATIENCE)[1]
        finally:
            tool.kill()
    # After its last step but one, the tool cannot know whether the target has been promoted.
    assert tool.returncode == 1 and writable(source) == (point == "fenced"), said
    assert ("has been cancelled" if point == "fenced" else "both clusters may refuse writes") in said
    target.start().await_state("ok")
    assert not writable(target)
    admin("switchover", at(source), at(target))
    assert writable(target) and not writable(source)


def test_a_switchover_that_wakes_up_after_a_cancellation_without_its_target_stops(
        make_node: Factory, start_link: Factory) -> None:
    source, target = single_nodes(make_node)
    start_link(source, target).stop()
    with subprocess.Popen([harness.admin_binary(), "switchover", at(source), at(target)], stderr=subprocess.PIPE,
                          env={**os.environ, "SKEIN_STOP_AT": "switchover.reversed"}, text=True) as late:
        try:
            os.waitid(os.P_PID, late.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            admin("switchover", at(source), "127.0.0.1:%d" % harness.free_port(), "--cancel")
            late.send_signal(signal.SIGCONT)
            assert "has been cancelled" in late.communicate(timeout=PATIENCE)[1]
        finally:
            late.kill()
    assert writable(source) and not writable(target)


def test_a_larger_standby_takes_over(make_node: Factory, start_link: Factory) -> None:
    (source,), (target,) = site(make_node), site(make_node, databases=32, cluster_databases=32)
    start_link(source, target)
    admin("switchover", at(source), at(target))
    target.call("SET", KEY, 1)
    await_same([target], [source])


def test_a_shard_beyond_maxmemory_hands_over(make_node: Factory, start_link: Factory) -> None:
    source, (target,) = site(make_node, "PP"), site(make_node)
    source[0].call("SET", KEY, os.urandom(6 << 20))
    start_link(source[0], target)
    for node in source:
        node.call("CONFIG", "SET", "maxmemory", "5mb")
    admin("switchover", at(source[0]), at(target), "--retry-for", 10)
    assert writable(target)


def test_the_way_back_needs_no_room_for_two_copies(make_node: Factory, start_link: Factory,
                                                   tmp_path: pathlib.Path) -> None:
    east, west = single_nodes(make_node, maxmemory="10mb")
    early, late = ([["SET", "{%s}%d" % (tag, index), os.urandom(100_000)] for index in range(70)] for tag in "ba")
    call_all(east, late)
    start_link(east, west).stop()
    admin("promote", at(west), "--accept-data-loss")
    west.call("FLUSHALL")
    call_all(west, early)
    admin("rejoin", at(west), at(east), "--save-to", tmp_path / "unsent.jsonl")
    start_link(west, east)
    await_same([west], [east])


def test_the_probe_for_load_balancers_follows_a_switchover(make_node: Factory, start_link: Factory) -> None:
    ports = harness.free_port(), harness.free_port()
    (source,), (target,) = (site(make_node, http_port=port, **UNSHARDED) for port in ports)
    start_link(source, target)
    assert [http_port.get(port, "/primary")[0] for port in ports] == [200, 503]
    admin("switchover", at(source), at(target))
    await_that(lambda: [http_port.get(port, "/primary")[0] for port in ports] == [503, 200])
