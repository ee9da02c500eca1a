"""A promotion keeps transactions whole, and no link overwrites what clients write afterwards."""

import concurrent.futures
import contextlib
import os
import pathlib
import threading
import time

import pytest

import resp
from conftest import skein_only
from support import proxies
from support.admin_tool import Factory, admin, at
from support.standbys import KEY, SETTINGS, await_same, role, single_nodes, site
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
KEYS = ["{b}key", "{c}key"]  # They are on the first two of three shards.
OTHER_SLOTS = ["{f}other", "{g}other"]  # So are these.


@pytest.mark.parametrize("restarts_link", [False, True])
def test_a_part_is_not_kept_without_the_others(make_node: Factory, start_link: Factory, restarts_link: bool) -> None:
    source, (standby,) = proxies.form(make_node, **SETTINGS), site(make_node)
    participant, decider = sorted(source[:2], key=lambda node: node.call("CLUSTER", "MYSHARDID"))
    for node, key in zip(source, KEYS):
        node.call("SET", key, 0)
    assert participant.terminate() == 0
    participant.environment["SKEIN_STOP_AT"] = "transaction.running"
    participant.start().await_state("ok")
    link = start_link(decider, standby)
    with proxies.connect(source[2]) as client:
        client.send("MSET", KEYS[0], 1, KEYS[1], 1)
        await_that(lambda: os.waitid(os.P_PID, participant.process.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT))
        participant.kill()
    other = OTHER_SLOTS[source.index(decider)]
    decider.call("SET", other, 1)
    await_that(lambda: standby.call("GET", other))
    if restarts_link:
        link.stop()
        start_link(decider, standby, until="is following")
        decider.call("SET", other, 2)
        await_that(lambda: standby.call("GET", other) == b"2")
    for node in decider, source[2]:
        node.kill()
    admin("promote", at(standby), "--accept-data-loss")
    assert [standby.call("GET", key) for key in KEYS] == [b"0", b"0"]


def test_transfers_stay_whole_through_restarts_of_the_link_and_a_promotion(make_node: Factory,
                                                                           start_link: Factory) -> None:
    source, standby = proxies.form(make_node, **SETTINGS), site(make_node, "PP")
    link, over = start_link(source[0], standby[0]), threading.Event()
    pairs = [("{b}%d" % i, "{a}%d" % i) for i in range(4)]  # They are on different shards in both clusters.

    def transfer(pair: tuple[str, str]) -> None:
        with contextlib.suppress(OSError, resp.Error), proxies.connect(source[1]) as client:
            while not over.is_set():
                client.pipeline([["MULTI"], ["INCR", pair[0]], ["DECR", pair[1]], ["EXEC"]])

    def balances() -> list[list[int]]:
        return [[int(node.call("GET", key) or 0) for node, key in zip(standby, pair)] for pair in pairs]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            for pair in pairs:
                pool.submit(transfer, pair)
            for _ in range(3):
                goal = balances()[0][0] + 50
                await_that(lambda: balances()[0][0] > goal)
                link.kill()
                link = start_link(source[0], standby[0])
                assert link.copies() == 0
            admin("promote", at(standby[0]), "--accept-data-loss")
        finally:
            over.set()
    assert [sum(pair) for pair in balances()] == [0] * len(pairs)


def test_a_node_with_an_outdated_role_refuses_the_link(make_node: Factory, start_link: Factory) -> None:
    """The old files give the node what a replica has if the writes have reached it, but the new role has not."""
    source, standby = single_nodes(make_node)
    source.call("SET", KEY, "old")
    start_link(source, standby).stop()
    await_same([source], [standby])
    files = {path: path.read_bytes() for path in pathlib.Path(standby.folder).glob("nodes.conf*")}
    admin("promote", at(standby), "--accept-data-loss")
    standby.call("SET", KEY, "new")
    standby.kill()
    for path, content in files.items():
        path.write_bytes(content)
    standby.start().await_state("ok")
    assert await_that(lambda: role(standby)) == "standby"
    source.call("SET", KEY, "late")
    start_link(source, standby, until="has been promoted").kill()
    admin("promote", at(standby), "--accept-data-loss", "--accept-incomplete-slots")
    assert standby.call("GET", KEY) == b"new"


def test_a_promotion_gives_up_on_a_link_that_never_finishes(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    start_link(source, standby).stop()
    generation = resp.fields(standby.call("STANDBY", "STATUS"))["generation"]
    standby.call("STANDBY", "REPORT", generation, "other", "TAKE", -1, "")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        said = pool.submit(admin, "promote", at(standby), "--accept-data-loss", "--retry-for", 1, code=1)
        deadline = time.monotonic() + 25
        while not concurrent.futures.wait([said], timeout=0.1).done and time.monotonic() < deadline:
            standby.call("STANDBY", "REPORT", generation, "other", "LINGER", -1, "")
    assert "still sending changes" in said.result() and role(standby) == "standby"
    standby.call("STANDBY", "REPORT", generation, "other", "LEAVE", -1, "")
    admin("promote", at(standby), "--accept-data-loss")
