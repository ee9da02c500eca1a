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
from support import doctor, harness, retention
from support.admin_tool import Factory, admin, admin_json, at
from support.change_streams import changed, rebuilt
from support.migrations import Appender
from support.standbys import KEY, PATIENCE, UNSHARDED, await_same, interrupt, role, single_nodes, site, writable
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
    assert "being cancelled" in admin("switchover", at(source), at(target), code=2)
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
        east.call("CONFIG", "SET", "aof-retention-seconds", 0)
        retention.rewrite(east)
        east.call("CONFIG", "SET", "aof-retention-seconds", 600)
    east.kill()

    assert "--accept-data-loss" in admin("promote", at(west), code=2)
    assert "may be lost" in admin("promote", at(west), "--dry-run") and not writable(west)
    for _ in range(2):
        (shard,) = admin_json("promote", at(west), "--accept-data-loss")["shards"]
        assert shard["slots"] == "0-16383" and began <= shard["complete_until_ms"] <= cut
    west.call("RPUSH", KEY, "new")

    east.start().await_state("ok")
    start_link(east, west, until="").await_failure("skein-admin rejoin")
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


def test_a_promotion_ends_a_running_link(make_node: Factory, start_link: Factory) -> None:
    east, west = single_nodes(make_node)
    link = start_link(east, west)
    admin("promote", at(west), "--accept-data-loss")
    east.call("SET", KEY, "late")
    link.await_failure("has been promoted")
    west.call("SET", "expiring", 1, "PX", 1)
    await_that(lambda: west.call("DBSIZE") == 0)
