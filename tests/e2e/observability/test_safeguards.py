"""The doctor and the metrics show the age of the last backup, the archive's lag, and free disk space."""

import pathlib
import subprocess
import time

import pytest

from conftest import skein_only
from support import doctor, harness, http_port
from support.admin_tool import Factory, admin, at
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def metric(node: harness.Node, name: str) -> float:
    """-1 if it is absent."""
    return http_port.metrics(node.directives["http_port"]).get(name, {(): -1})[()]


def start(make_node: Factory, **directives: object) -> harness.Node:
    node: harness.Node = make_node(cluster_bootstrap="yes", appendonly="yes", http_port=harness.free_port(),
                                   **directives)
    doctor.write_keys(node.start())
    return node


@doctor.remedy("backup-overdue")
def test_the_last_backup_is_known_after_a_restart(make_node: Factory, tmp_path: pathlib.Path) -> None:
    node = start(make_node, backup_max_age=1)
    doctor.apply(doctor.await_findings(node, "backup-overdue", saying="No complete backup")[0])
    assert metric(node, "skein_backup_age_seconds") == -1
    admin("backup", at(node), tmp_path / "backup")
    await_that(lambda: node.call("CLUSTER", "TIMELINE", "KIND", "backup"))
    node.terminate()
    doctor.expect_keys(node.start())
    assert doctor.await_findings(node, "backup-overdue", saying="The last complete backup")[0][b"severity"] == b"risk"
    await_that(lambda: 1 < metric(node, "skein_backup_age_seconds") < 3600)
    node.call("CONFIG", "SET", "backup-max-age", 3600)
    doctor.await_findings(node, "backup-overdue", 0)


@doctor.remedy("archive-behind")
def test_the_archive_is_behind_until_a_follower_runs(make_node: Factory, tmp_path: pathlib.Path) -> None:
    node = start(make_node)
    node.call("REPLCONF", "backup-archived", int(time.time()) - 3600)
    doctor.follow(node, "archive-behind")
    assert doctor.await_findings(node, "archive-behind")[0][b"severity"] == b"risk", "a note raises no alert"
    node.call("CONFIG", "SET", "archive-max-lag", 7200)
    doctor.await_findings(node, "archive-behind", 0)
    node.call("CONFIG", "SET", "archive-max-lag", 600)
    doctor.await_findings(node, "archive-behind")
    await_that(lambda: metric(node, "skein_archive_lag_seconds") >= 3600)
    with subprocess.Popen([harness.admin_binary(), "backup", at(node), tmp_path / "archive", "--follow"]) as follower:
        try:
            doctor.await_findings(node, "archive-behind", 0)
        finally:
            follower.kill()
    doctor.expect_keys(node)


def test_a_stopped_follower_is_reported_after_a_restart(make_node: Factory) -> None:
    node = start(make_node)
    node.call("CHANGEFEED", "REPORT", "archive", "nightly", 3600 * 1000)
    await_that(lambda: list(node.folder.rglob("*consumers*")))
    node.terminate()
    doctor.await_findings(node.start(), "archive-behind")
    await_that(lambda: metric(node, "skein_archive_lag_seconds") >= 3600)


@doctor.remedy("disk-space", "INFO persistence")
def test_a_disk_is_reported_before_it_is_full(small_disk: pathlib.Path, make_node: Factory) -> None:
    node = start(make_node, dir=small_disk)
    filler = small_disk / "filler"
    filler.write_bytes(bytes(28 << 20))
    doctor.follow(node, "disk-space")
    assert 0 < metric(node, "skein_disk_free_bytes") < 5 << 20 and metric(node, "skein_disk_total_bytes") == 32 << 20
    filler.unlink()
    doctor.await_findings(node, "disk-space", 0)
    doctor.expect_keys(node)
