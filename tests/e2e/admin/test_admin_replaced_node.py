"""The tools that follow a cluster outlast a replaced node that does not have the cluster's users yet."""

import pathlib
import subprocess

import pytest

from conftest import skein_only
from support import harness
from support.admin_tool import Factory, at
from support.retention import moment
from support.standbys import KEY, PATIENCE, await_same, site
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
LOGIN = ("--user", "tool", "--pass", "secret")


def test_only_a_login_that_the_whole_cluster_refuses_is_fatal(make_node: Factory, follow: Factory, start_link: Factory,
                                                              stream_changes: Factory, tmp_path: pathlib.Path) -> None:
    lost, successor, *_ = site(make_node, "P0PP", cluster_node_timeout=5000)
    (standby,) = site(make_node)
    lost.call("ACL", "SETUSER", "tool", "on", ">secret", "~*", "&*", "+@all")
    follower = follow(lost, tmp_path / "archive", *LOGIN)
    stream = stream_changes(lost, "--snapshot", *LOGIN)
    link = start_link(lost, standby, "--source-user", "tool", "--source-pass", "secret")

    lost.kill()
    replacement = make_node(port=lost.port).start()
    await_that(lambda: int(replacement.info("stats")["acl_access_denied_auth"]) > 0)
    await_that(lambda: successor.call("SET", KEY, 1))
    stream.await_copy_of(successor)
    follower.await_archived(moment())
    await_same([successor], [standby])

    await_that(lambda: successor.call("ACL", "DELUSER", "tool") is not None)
    assert all(tool.process.wait(PATIENCE) > 0 for tool in (follower, stream, link))


def test_events_wait_if_only_the_replaced_node_answers(make_node: Factory, tmp_path: pathlib.Path) -> None:
    lost, *others = site(make_node, "PPP")
    lost.call("ACL", "SETUSER", "tool", "on", ">secret", "~*", "&*", "+@all")
    log = tmp_path / "events"
    words = [harness.admin_binary(), "events", at(lost), "--follow", *LOGIN]
    with log.open("w") as output, subprocess.Popen(words, stdout=output) as tool:
        try:
            await_that(log.read_text)
            for node in (*others, lost):
                node.kill()
            replacement = make_node(port=lost.port).start()
            # Each poll logs in twice, so these refusals span several polls.
            await_that(lambda: int(replacement.info("stats")["acl_access_denied_auth"]) > 4)
            for node in others:
                node.start()
            await_that(lambda: others[0].call("CONFIG", "SET", "maxmemory-samples", 9))
            await_that(lambda: "maxmemory-samples" in log.read_text(), log.read_text)
        finally:
            tool.kill()
