"""skein-admin compare."""

import concurrent.futures
import json
import signal
import subprocess

import pytest

from conftest import skein_only
from support import clusters, harness, migrations
from support.admin_tool import Factory, admin, admin_json, at
from support.followers import standalone
from support.migrations import Appender
from support.standbys import KEY, single_nodes
from support.typed_keys import call_all
from support.waits import await_that
from support.whole_tools import WHOLE, make_whole, slot_of

pytestmark = [skein_only, pytest.mark.slow]
WRITES = [["SET", "{b}text", 1], ["HSET", "{b}hash", "a", 1, "b", 2], ["RPUSH", "{a}list", 1, 2], ["SADD", "{a}set", 1],
          ["ZADD", "{a}scores", 1, "m"], ["SET", "{b}timed", 1, "PXAT", 4_000_000_000_000]]


def test_every_kind_of_difference_is_named(make_node: Factory) -> None:
    source, (first, second) = standalone(make_node), clusters.form([make_node() for _ in range(2)], "PP")
    writes = WRITES + [["SET", "{b}%d" % index, index] for index in range(2500)]
    call_all(source, writes)
    for node, tag in (first, "{b}"), (second, "{a}"):
        call_all(node, [words for words in writes if str(words[1]).startswith(tag)])
    assert "2506 keys equal, 0 different" in admin("compare", at(source), at(first)).replace(",506", "506")
    first.call("PERSIST", "{b}timed")
    first.call("HSET", "{b}hash", "b", 3)
    second.call("DEL", "{a}list")
    second.call("SET", "{a}extra", 1)
    result = admin_json("compare", at(source), at(first), "--settle", 0.1, code=1)
    assert {one["key"]: one["difference"] for one in result["differences"]} == {
        "{b}timed": "different", "{b}hash": "different", "{a}list": "missing", "{a}extra": "extra"}
    assert result["equal"] == 2503 and result["complete"]
    admin("compare", at(source), at(first), "--match", "{b}1*")
    assert "same cluster" in admin("compare", at(first), at(second), code=2)


def test_a_whole_database_migrates_during_the_comparison(make_cluster: Factory, make_node: Factory) -> None:
    (first, second), target, count = make_cluster(2), standalone(make_node), 30_000
    make_whole(first, 1)
    for node, database in (second, WHOLE + 1), (target, 1):
        call_all(node, [["SELECT", database], *(["SET", index, 1] for index in range(count))])
    command = [harness.admin_binary(), "compare", at(first), at(target), "--json", "--retry-for", "10"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as tool:
        try:
            await_that(lambda: int(target.info("stats")["keyspace_hits"]) > 2000)
            tool.send_signal(signal.SIGSTOP)
            migrations.move(second, first, slot_of(1), slot_of(1))
        finally:
            tool.send_signal(signal.SIGCONT)
        result = json.loads(tool.communicate()[0])
    assert (tool.returncode, result["equal"]) == (0, count)


def test_it_stops_after_many_differences(make_node: Factory) -> None:
    source, target = standalone(make_node), standalone(make_node)
    call_all(source, [["SET", index, 1] for index in range(3000)])
    result = admin_json("compare", at(source), at(target), "--settle", 0, code=1)
    assert result["different"] == 1000 and not result["complete"]


def test_a_standby_is_compared_under_writes(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    call_all(source, WRITES)
    link, writer = start_link(source, standby), Appender([source], KEY)
    writer.start()
    writer.await_more()
    result = admin_json("compare", at(source), at(standby), "--settle", 3)
    assert result["equal"] == len(WRITES) + 1
    link.kill()
    writer.await_more()
    result = admin_json("compare", at(source), at(standby), "--settle", 0.3, code=1)
    writer.check(source)
    assert [one["key"] for one in result["differences"]] == [KEY]


def test_a_short_ttl_excuses_a_missing_key_only_if_it_expires(make_node: Factory) -> None:
    source, target = standalone(make_node), standalone(make_node)
    source.call("SET", "expires", 1, "PX", 2000)
    source.call("SET", "renewed", 1, "PX", 4000)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        compared = pool.submit(admin_json, "compare", at(source), at(target), "--settle", 0.1, code=1)
        while not concurrent.futures.wait([compared], timeout=0.1).done:
            source.call("PEXPIRE", "renewed", 4000)
    assert [one["key"] for one in compared.result()["differences"]] == ["renewed"]


@pytest.mark.parametrize("offset, code", [(0, 0), (10 ** 9, 1)], ids=["lagging", "wrong"])
def test_a_hot_key_passes_only_with_a_value_of_the_source(make_node: Factory, offset: int, code: int) -> None:
    """The target is always 20 writes behind, so the two sides are never equal at the same time."""
    source, target = standalone(make_node), standalone(make_node)
    source.call("SET", "hot", 20)
    target.call("SET", "hot", offset)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        compared = pool.submit(admin_json, "compare", at(source), at(target), "--settle", 2, code=code)
        while not concurrent.futures.wait([compared], timeout=0.005).done:
            source.call("INCR", "hot")
            target.call("INCR", "hot")
    assert [compared.result()[field] for field in ("equal", "different", "unverified")] == [1 - code, 0, code]
