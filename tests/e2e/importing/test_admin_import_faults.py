"""skein-admin import does not report success, or hang, when either side misbehaves."""

import os
import signal

import pytest

from benchmarks import mixed_data
from benchmarks.mixed_data import content
from conftest import skein_only
from support import replicas
from support.admin_tool import Factory, admin, at
from support.import_sources import single
from support.imports import call_all, empty_target
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


@pytest.mark.parametrize("accident", ["FLUSHALL", "FLUSHDB", "SWAPDB 0 1"])
@pytest.mark.extras
def test_a_flushed_target_is_copied_again(make_node: Factory, start_import: Factory, accident: str) -> None:
    source, target = single(make_node), empty_target(make_node)
    mixed_data.fill(source.port, 100)
    tool = start_import(source, target)
    tool.await_line("In sync")
    call_all(target, accident)
    tool.cut_over()
    assert content([target]) == content([source]) and not content([target], db=1)


@pytest.mark.extras
def test_a_source_that_cannot_be_paused_is_refused(make_node: Factory) -> None:
    source, target = single(make_node), empty_target(make_node)
    call_all(source, "SET k 1", "ACL SETUSER default -client|pause")
    assert "client|pause" in admin("import", at(source), at(target), "--cutover", code=2)
    assert target.call("DBSIZE") == 0


@pytest.mark.extras
def test_a_value_that_breaks_the_connection_ends_the_import(make_node: Factory) -> None:
    source = single(make_node, client_output_buffer_limit=("normal", "1mb", 0, 0))
    source.call("SET", "large", os.urandom(2 << 20))
    assert "client-output-buffer-limit" in admin("import", at(source), at(empty_target(make_node)), "--cutover", code=1)


@pytest.mark.extras
def test_a_source_that_restarts_empty_does_not_empty_the_target(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), empty_target(make_node)
    mixed_data.fill(source.port, 100)
    expected = content([source])
    tool = start_import(source, target)
    tool.await_line("In sync")
    source.kill()
    source.start()
    assert "has restarted with 0 of its 100 keys" in tool.finish(1)["error"]
    assert content([target]) == expected


@pytest.mark.extras
def test_a_source_that_restarts_with_its_data_is_followed(make_node: Factory, start_import: Factory) -> None:
    source = single(make_node, key_load_delay=2000, loading_process_events_interval_bytes=1024)
    target = empty_target(make_node)
    mixed_data.fill(source.port, 600)
    tool = start_import(source, target)
    tool.await_line("In sync")
    await_that(lambda: source.call("SAVE"))  # refused until Redis has reaped the child of a synchronization
    source.kill()
    source.start().call("SET", "after", 1)
    await_that(lambda: target.call("EXISTS", "after"))
    tool.cut_over()
    assert content([target]) == content([source])


@pytest.mark.extras
def test_a_promoted_replica_is_preferred_to_its_restarted_primary(make_node: Factory, start_import: Factory) -> None:
    primary, replica, target = single(make_node), single(make_node), empty_target(make_node)
    mixed_data.fill(primary.port, 100)
    replicas.follow(replica, primary)
    tool = start_import(primary, target)
    tool.await_line("In sync")
    with tool.suspended():
        primary.kill()
        call_all(replica, "REPLICAOF NO ONE", "SET after 1")
        primary.start()
    assert tool.cut_over()["paused"] == [at(replica)]
    assert content([target]) == content([replica])


@pytest.mark.extras
def test_trimming_with_acked_is_not_repeated_on_a_large_stream(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), empty_target(make_node)
    call_all(source, *["XADD s %d-0 f %s" % (n, "x" * 10) for n in range(1, 5001)], "XGROUP CREATE s g 0")
    tool = start_import(source, target)
    tool.await_line("In sync")
    # The first write has the key copied, so that later commands can be repeated on it.
    for command in ("XREADGROUP GROUP g c COUNT 100 STREAMS s >", "XGROUP SETID s g 4000-0",
                    "XADD s ACKED MAXLEN 4999 5001-0 f v"):
        call_all(source, command)
        await_that(lambda: target.call("XINFO", "GROUPS", "s")[0][:8] == source.call("XINFO", "GROUPS", "s")[0][:8])
    tool.cut_over()
    assert source.call("XLEN", "s") == 5001  # Redis has stopped at its first block, in which all entries are pending
    assert content([target]) == content([source])


@pytest.mark.parametrize("options", [pytest.param([], marks=pytest.mark.core), ["--method", "scan"]], ids=str)
def test_no_cutover_while_a_promoted_replica_takes_the_writes(make_node: Factory, start_import: Factory,
                                                              options: list[str]) -> None:
    primary, replica, target = single(make_node, "7.0"), single(make_node, "7.0"), empty_target(make_node)
    replicas.follow(replica, primary)
    call_all(primary, "SET early 1", "WAIT 1 0")
    tool = start_import(primary, target, *options)
    tool.await_line("In sync")
    call_all(replica, "REPLICAOF NO ONE", "SET late 1")
    tool.process.send_signal(signal.SIGUSR1)
    tool.await_line("%s has been promoted" % at(replica))
    primary.call("REPLICAOF", "127.0.0.1", replica.port)
    assert tool.finish()["paused"] == [at(replica)]
    assert target.call("MGET", "early", "late") == [b"1", b"1"]


@pytest.mark.core
@pytest.mark.parametrize("command", ["import", "restore"])
def test_added_keys_do_not_evict_those_of_the_target(make_node: Factory, command: str) -> None:
    source, target = single(make_node, "7.0"), empty_target(make_node)
    for number in range(100):
        source.call("SET", "new:%d" % number, os.urandom(50000))
        target.call("SET", number, os.urandom(50000))
    source.call("SAVE")
    limit = int(target.info("memory")["used_memory"]) + (3 << 20)
    target.call("CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", "allkeys-lru")
    words = ([at(source), "--match=new:*", "--cutover"] if command == "import" else
             [str(source.folder / "dump.rdb"), "--merge"])
    assert "that it uses" in admin(command, *words, at(target), code=2)
    assert target.call("EXISTS", *range(100)) == target.call("DBSIZE") == 100
