"""backup --follow repairs an archive after an interruption or the loss of a file."""

import pathlib
from typing import Any

import pytest

from conftest import skein_only
from support.admin_tool import Factory, admin
from support.followers import periods, restore, standalone
from support.retention import moment
from support.waits import await_that

pytestmark = skein_only


@pytest.mark.slow
def test_a_kill_after_a_snapshot_leaves_no_gap(make_node: Factory, follow: Factory, tmp_path: pathlib.Path) -> None:
    node, place = standalone(make_node, appendonly="yes"), tmp_path / "archive"
    follower = follow(node, place, "--snapshot-hours", 0.001)
    node.call("SET", "ballast", bytes(5_000_000))  # so that the next snapshot takes some time
    follower.await_text("Archived a snapshot", 2)
    follower.process.kill()
    follower.process.wait()
    interrupted = periods(place)[0][1]
    follower = follow(node, place)
    await_that(lambda: len(periods(place)) == 1, lambda: admin("backups", place), 20)
    follower.stop()
    restore(place, interrupted + 1, node)
    assert node.call("STRLEN", "ballast") == 5_000_000 and "snapshot" not in follower.said()


@pytest.mark.slow
@pytest.mark.parametrize("running", [True, False], ids=["running", "stopped"])
def test_a_deleted_snapshot_is_replaced(make_node: Factory, follow: Factory, tmp_path: pathlib.Path,
                                        running: bool) -> None:
    node, place = standalone(make_node), tmp_path / "archive"
    node.call("SET", "k", "v")
    follower = follow(node, place)
    if not running:
        follower.stop()
    (snapshot,) = place.glob("changes-*/*/*.rdb")
    snapshot.unlink()
    if running:
        await_that(lambda: follower.said().count("Archived a snapshot") == 2, follower.said, 20)
    else:
        assert "no time can be restored" in admin("backups", place)
        follower = follow(node, place)
    end = moment()
    follower.stop()
    node.call("DEL", "k")
    restore(place, end, node)
    assert node.call("GET", "k") == b"v" and "is missing" in follower.said()


@pytest.mark.parametrize("in_bucket", [False, True], ids=["a file in a folder", "a segment in a bucket"])
def test_times_after_missing_changes_are_a_gap(make_node: Factory, follow: Factory, tmp_path: pathlib.Path,
                                               minio: Any, bucket: str, in_bucket: bool) -> None:
    node, place = standalone(make_node), "s3://" + bucket if in_bucket else tmp_path / "archive"
    moments, logs = [], []
    for _ in range(3):
        follower = follow(node, place)
        node.call("INCR", "n")
        moments.append(moment())
        follower.stop()
        names = minio.keys(bucket) if in_bucket else map(str, tmp_path.glob("archive/changes-*/*/*"))
        logs.append({name for name in names if name.endswith(".log")})
    log = min(logs[1] - logs[0])  # A run can write several.
    if in_bucket:
        for key in log, log.rpartition("/")[0] + "/MANIFEST":
            minio.request("DELETE", bucket + "/" + key)
    else:
        log_file = pathlib.Path(log)
        log_file.rename(log_file.with_name("part-00000000.log"))  # like the file of a follower that was killed
    ((_, end),) = periods(place)
    assert moments[0] <= end < moments[1] and "is missing" in admin("backups", place)
    follower = follow(node, place)
    follower.stop()
    assert "has a gap" in follower.said() and "cannot restore" in restore(place, moments[2], node, code=2)
    for (_, end), count in zip(periods(place), [b"1", b"3"], strict=True):
        restore(place, end, node)
        assert node.call("GET", "n") == count


@pytest.mark.slow
def test_a_running_follower_notices_missing_changes(make_node: Factory, follow: Factory,
                                                    tmp_path: pathlib.Path) -> None:
    node, place = standalone(make_node), tmp_path / "archive"
    follower = follow(node, place)
    node.call("SET", "k", "v")
    lost = moment()
    follower.await_archived(lost)
    max(place.glob("changes-*/*/*.log")).unlink()
    follower.await_text("has a gap")
    follower.stop()
    (_, before), (after, _) = periods(place)
    assert before < lost < after


@pytest.mark.slow
@pytest.mark.parametrize("persistence", ["aof", "rdb", "none"])
def test_a_standalone_source_may_restart(make_node: Factory, follow: Factory, tmp_path: pathlib.Path,
                                         persistence: str) -> None:
    node, place = standalone(make_node, appendonly="yes" if persistence == "aof" else "no"), tmp_path / "archive"
    node.call("INCR", "n")
    if persistence == "rdb":
        node.call("SAVE")
    follower = follow(node, place)
    node.kill()
    count, end = node.start().call("INCR", "n"), moment()
    follower.await_archived(end)
    await_that(lambda: node.info("persistence")["last_archived_time"] != "0")
    follower.stop()
    gaps = 0 if persistence == "aof" else 1
    assert follower.said().count("has a gap") == len(periods(place)) - 1 == gaps
    node.call("DEL", "n")
    restore(place, periods(place)[-1][1], node)
    assert int(node.call("GET", "n")) == count


@pytest.mark.slow
def test_damage_in_the_aof_is_not_archived(make_node: Factory, follow: Factory, tmp_path: pathlib.Path) -> None:
    node, place = standalone(make_node, appendonly="yes", appendfsync="always"), tmp_path / "archive"
    follow(node, place).stop()
    node.call("SET", "k", "the node verifies the first record itself")
    node.call("SET", "k", "intact")
    (aof,) = node.folder.rglob("incr.*.aof")
    with aof.open("r+b") as file:
        file.seek(file.read().index(b"intact"))
        file.write(b"broken")
    follower = follow(node, place)
    follower.stop()
    assert "checksum" in follower.said() and "has a gap" in follower.said()
    restore(place, periods(place)[-1][1], node)
    assert node.call("GET", "k") == b"intact"


def test_an_archive_is_not_taken_for_a_series(make_node: Factory, follow: Factory, tmp_path: pathlib.Path) -> None:
    follow(standalone(make_node), tmp_path / "archive").stop()
    assert "1 snapshot and all later changes" in admin("verify", tmp_path / "archive")
