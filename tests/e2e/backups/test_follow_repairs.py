"""backup --follow repairs an archive after an interruption or the loss of a snapshot."""

import pathlib

import pytest

from conftest import skein_only
from support.admin_tool import Factory, admin
from support.followers import periods, restore, standalone
from support.retention import moment
from support.waits import await_that

pytestmark = skein_only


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


def test_an_archive_is_not_taken_for_a_series(make_node: Factory, follow: Factory, tmp_path: pathlib.Path) -> None:
    follow(standalone(make_node), tmp_path / "archive").stop()
    assert "restore --to-time" in admin("verify", tmp_path / "archive", code=2)
