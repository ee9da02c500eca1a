"""The default of maxmemory. Each node sees private copies of the cgroup files, so no limit is enforced."""

import os
import pathlib
import tempfile
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness
from support.quorum import MakeNode
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.extras,
              pytest.mark.skipif(os.geteuid() != 0, reason="a mount namespace needs root")]
MIB = 1 << 20


def set_limit(node: harness.Node, mib: int) -> None:
    (node.folder / "cgroup" / "memory").mkdir(parents=True, exist_ok=True)
    for name in "memory.max", "memory/memory.limit_in_bytes":
        (node.folder / "limit").write_text("%d\n" % (mib * MIB))
        (node.folder / "limit").replace(node.folder / "cgroup" / name)


def contained(make_node: MakeNode, mib: int, *words: str, **directives: Any) -> harness.Node:
    """`words` come before the directives on the command line."""
    node = make_node(cluster_enabled="no", **directives)
    set_limit(node, mib)
    script = 'mount --bind cgroup /sys/fs/cgroup && exec "$0" %s "$@"' % " ".join(words)
    node.wrapper = ["unshare", "--mount", "sh", "-c", script]
    return node.start()


def maxmemory(node: harness.Node) -> int:
    return int(node.info("memory")["maxmemory"])


def fill(node: harness.Node, mib: int) -> int:
    """Returns how many values of 100 KB were accepted."""
    with node.client() as client:
        replies = [client.pipeline([["SET", "key:%d" % number, os.urandom(100_000)]])[0] for number in range(mib * 10)]
    assert {reply.code for reply in replies if isinstance(reply, resp.Error)} <= {"OOM"}
    return replies.count(b"OK")


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_writes_are_refused_below_the_limit_and_nothing_is_evicted(make_node: MakeNode, policy: str) -> None:
    node = contained(make_node, 128, maxmemory_policy=policy)
    accepted = fill(node, 40)
    assert 250 < accepted < 350 and node.call("DBSIZE") == accepted
    assert ("evicts keys only if you set maxmemory" in node.log_text()) == (policy != "noeviction")
    node.call("CONFIG", "SET", "maxmemory", maxmemory(node))
    assert (fill(node, 40) == 400) == (policy != "noeviction")


def test_the_default_follows_the_limit_until_maxmemory_is_set(make_node: MakeNode) -> None:
    node = contained(make_node, 1024)
    assert node.call("CONFIG", "GET", "maxmemory") == [b"maxmemory", b"%d" % (768 * MIB)]
    set_limit(node, 256)
    await_that(lambda: maxmemory(node) // MIB == 139)
    node.call("CONFIG", "SET", "maxmemory", 0)
    set_limit(node, 128)
    await_that(lambda: node.info("memory")["total_system_memory"] == str(128 * MIB))
    assert fill(node, 40) == 400 and maxmemory(node) == 0


def test_config_rewrite_saves_only_a_value_that_was_set(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "skein.conf"
    file.write_text("")
    node = contained(make_node, 1024, str(file))
    node.call("CONFIG", "REWRITE")
    assert "maxmemory" not in file.read_text()
    for value in 768 * MIB, 0:
        node.call("CONFIG", "SET", "maxmemory", value)
        node.call("CONFIG", "REWRITE")
        node.kill()
        set_limit(node, 128)
        assert maxmemory(node.start()) == value


def test_larger_data_is_still_loaded_and_replicated(make_node: MakeNode) -> None:
    primary = contained(make_node, 128, maxmemory=0)
    replica = contained(make_node, 128, maxmemory_policy="allkeys-lru")
    follow(replica, primary)
    assert fill(primary, 40) == 400
    caught_up(primary, replica)
    replica.call("REPLICAOF", "NO", "ONE")
    replica.call("SAVE")
    replica.kill()
    assert fill(replica.start(), 1) == 0 and replica.call("DBSIZE") == 400
    assert replica.call("DEL", "key:0") == 1


def test_a_single_command_cannot_exceed_the_limit(make_node: MakeNode) -> None:
    node = contained(make_node, 256)
    add = "for i = 1, 1e4 do redis.call('SADD', 'set', string.rep('x', 100) .. ARGV[1] .. ':' .. i) end"
    for batch in range(70):
        node.call("EVAL", add, 0, batch)
    node.call("SET", "bits", os.urandom(1_000_000))
    with node.client() as client:
        union, script = client.pipeline([
            ["SUNIONSTORE", "copy", "set"],
            ["EVAL", "for i = 1, 4e4 do redis.call('SET', i, string.rep('x', 1e4)) end", 0]])
        assert "container's memory limit" in str(union) and str(script).startswith("INDOUBT")
        client.pipeline([["MULTI"], *(["BITOP", "NOT", "not%d" % number, "bits"] for number in range(400)), ["EXEC"]])
    status = pathlib.Path("/proc/%d/status" % node.process.pid).read_text()
    peak, reclaimable = (int(status.split(field)[1].split()[0]) * 1024 for field in ("VmHWM:", "RssFile:"))
    assert peak - reclaimable < 256 * MIB


def test_a_script_whose_writes_fit_is_not_stopped(make_node: MakeNode) -> None:
    node = contained(make_node, 256)
    node.call("EVAL", "for i = 1, 500 do redis.call('SET', i, ARGV[1]) end", 0, os.urandom(100_000))
    assert node.call("DBSIZE") == 500


PUSH = "redis.call('DEL', KEYS[1]) redis.call('RPUSH', KEYS[2], ARGV[1])"
ALLOW_OOM = "#!lua flags=allow-oom\n"


@pytest.mark.parametrize("script, queued", [(PUSH, False), (ALLOW_OOM + PUSH, False), (ALLOW_OOM + PUSH, True)],
                         ids=["plain", "allow-oom", "transaction"])
def test_scripts_that_may_exceed_maxmemory_stop_near_it(make_node: MakeNode, script: str, queued: bool) -> None:
    def push(value: bytes) -> Any:
        call = ["EVAL", script, 2, "job", "list", value]
        return client.pipeline([["MULTI"], ["DEL", "job"], call, ["EXEC"]] if queued else [call])[-1]

    node = contained(make_node, 128)
    with node.client() as client:
        refused = [reply for _ in range(600) if isinstance(reply := push(os.urandom(100_000)), resp.Error)]
        assert all("OOM command not allowed" in str(reply) and reply.code != "INDOUBT" for reply in refused)
        assert 300 < node.call("EVAL", "return redis.call('LLEN', KEYS[1])", 1, "list") == 600 - len(refused) < 450
        node.call("DEL", "list")
        await_that(lambda: not isinstance(push(b"small"), resp.Error))


def test_pending_entries_stop_near_maxmemory(make_node: MakeNode) -> None:
    node = contained(make_node, 128)
    node.call("EVAL", "for i = 1, 5000 do redis.call('XADD', KEYS[1], i .. '-1', 'f', i) end", 1, "stream")
    for group in range(100):
        node.call("XGROUP", "CREATE", "stream", group, 0)
    fill(node, 40)
    with node.client() as client, pytest.raises(resp.Error, match="^OOM"):
        for group in range(100):
            client.call("XREADGROUP", "GROUP", group, "consumer", "STREAMS", "stream", ">")
    with pytest.raises(resp.Error, match="^OOM"):
        node.call("XAUTOCLAIM", "stream", 0, "another", 0, 0)
    assert 5 < group and node.call("XACK", "stream", 0, "1-1") == 1
    assert node.call("XGROUP", "DESTROY", "stream", 1) == node.call("DEL", "key:0") == 1


def test_cached_scripts_take_a_small_part_of_the_limit(make_node: MakeNode) -> None:
    node = contained(make_node, 128)
    sources = ["return 1 --%d%s" % (number, "x" * 100_000) for number in range(200)]
    with node.client() as client:
        replies = [client.pipeline([["SCRIPT", "LOAD", source]])[0] for source in sources]
        assert all(client.call("EVAL", source, 0) == 1 for source in sources)
    refused = [reply.code for reply in replies if isinstance(reply, resp.Error)]
    assert set(refused) == {"OOM"} and 35 < len(sources) - len(refused) < 45
    assert node.call("SCRIPT", "LOAD", sources[0]) == replies[0]
    assert int(node.info("memory")["used_memory_scripts"]) <= 8 * MIB


def test_files_on_a_tmpfs_count_against_the_limit(make_node: MakeNode) -> None:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        assert maxmemory(contained(make_node, 1024, dir=folder, save="3600 1")) == 192 * MIB
