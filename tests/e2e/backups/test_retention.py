"""aof-retention-seconds, aof-retention-max-size and aof-disable-auto-gc, and skein-aof restore on what they keep."""

import os
import random
import shutil
from typing import Any

import pytest

from conftest import skein_only
from support import harness
from support.admin_tool import Factory
from support.retention import moment, rewrite
from support.runbooks import AOF
from support.waits import await_that

pytestmark = skein_only


def retained(node: harness.Node) -> int:
    return int(node.info("persistence")["aof_retained_size"])


def files(node: harness.Node) -> list[str]:
    return sorted(path.name.partition(".")[0] for path in node.folder.glob("appendonlydir/shard-0/*"))


def logged(make_node: Factory, **directives: Any) -> harness.Node:
    node: harness.Node = make_node(cluster_bootstrap="yes", appendonly="yes", **{"storage_shards": 1, **directives})
    return node


@pytest.mark.core
@pytest.mark.parametrize("keep", [{"aof_disable_auto_gc": "yes"}, {"aof_retention_seconds": 3600}], ids=str)
def test_rewrites_do_not_erase_the_history(make_node: Factory, keep: dict[str, Any]) -> None:
    node, moments = logged(make_node, storage_shards=2, **keep).start(), []
    for generation in range(3):
        for key in "abcd":
            node.call("SET", key, generation)
        moments.append(moment())
        node.call("FLUSHALL")
        rewrite(node)
        rewrite(node)
        node.kill()
        node.start()
    node.terminate()
    harness.run([AOF, "verify", node.folder])
    for generation, when in enumerate(moments):
        copy = logged(make_node, storage_shards=2)
        harness.run([AOF, "restore", node.folder, "--to-time", when, "--into", copy.folder])
        copy.start()
        assert [copy.call("GET", key) for key in "abcd"] == [b"%d" % generation] * 4


def test_retained_files_go_by_size_and_by_age(make_node: Factory) -> None:
    node, moments = logged(make_node, aof_disable_auto_gc="yes", aof_retention_max_size="500kb").start(), []
    for _ in range(6):
        node.call("SET", "k", random.randbytes(100_000))
        moments.append(moment())
        rewrite(node)
    await_that(lambda: 300_000 < retained(node) <= 512_000 and files(node).count("incr") == 3)
    assert "to stay within aof-retention-max-size" in node.log_text()
    node.terminate()
    words = [AOF, "restore", node.folder, "--into", node.folder / "copy", "--to-time"]
    refused = harness.run([*words, moments[1]], check=False)
    assert refused.returncode == 2 and "the earliest point is" in refused.stdout
    harness.run([*words, moments[4]])
    node.start().call("CONFIG", "SET", "aof-disable-auto-gc", "no", "aof-retention-seconds", 1)
    await_that(lambda: retained(node) == 0 and files(node) == ["base", "incr"])


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a tmpfs needs root")
@pytest.mark.extras
def test_retained_files_do_not_fill_the_disk(make_node: Factory) -> None:
    node = logged(make_node, aof_disable_auto_gc="yes", save="")
    node.folder.mkdir(parents=True, exist_ok=True)
    harness.run(["mount", "-t", "tmpfs", "-o", "size=16m", "skein-test", node.folder])
    try:
        node.start()
        for _ in range(20):
            node.call("SET", "k", random.randbytes(1 << 20))
            rewrite(node)
        assert node.info("persistence")["aof_last_bgrewrite_status"] == "ok"
        await_that(lambda: 2 << 20 < retained(node) <= shutil.disk_usage(node.folder).free)
    finally:
        node.kill()
        harness.run(["umount", node.folder])


def test_a_damaged_list_does_not_stop_the_node(make_node: Factory) -> None:
    node = logged(make_node, aof_disable_auto_gc="yes").start()
    node.call("SET", "k", 1)
    rewrite(node)
    node.terminate()
    (node.folder / "appendonlydir" / "shard-0" / "retained").write_text("skein-retained 1\ngeneration 5\n")
    assert node.start().call("GET", "k") == b"1" and retained(node) == 0 and "is damaged" in node.log_text()


def test_a_time_after_the_aof_was_disabled_is_refused(make_node: Factory) -> None:
    node = logged(make_node, save="").start()
    node.call("SET", "k", 1)
    node.call("CONFIG", "SET", "appendonly", "no")
    node.call("SET", "k", 2)
    moment()
    later = moment()
    node.kill()
    refused = harness.run([AOF, "restore", node.folder, "--to-time", later, "--into", node.folder / "c"], check=False)
    assert refused.returncode == 2 and "after the AOF was disabled" in refused.stdout
