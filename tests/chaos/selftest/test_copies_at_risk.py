"""Faults that threaten the last copy of a key: wiped disks, pairs of faults and large values."""

import pathlib

import pytest

from driver import chaos

pytestmark = pytest.mark.slow

QUICK = ("--short", "--rate=600")


@pytest.mark.parametrize("faults, settings", [
    ("wipe-primary wipe-replica", "--strict --write-commit=replica"),
    ("drop-link-and-kill-primary", "--write-commit=replica"),
    ("cut-replicas-and-kill-primary", "--strict --write-commit=replica --set=min-replicas-to-write=1"),
    ("freeze-replicas-and-empty-primary", ""),
    ("freeze-replicas-and-kill-target", ""),
    ("large-values-and-throttle", "--loopback --timeout=5000 --shards=1 --rate=2000"),
    ("large-values-and-slow-disk large-values-and-kill move-large-value", "--loopback --timeout=5000")],
    ids=["wipes", "dropped-link", "stale-replica", "empty-primary", "migration", "throttled", "large"])
def test_the_data_survives(faults: str, settings: str, tmp_path: pathlib.Path) -> None:
    said = chaos(tmp_path, *QUICK, *settings.split(), "--only", *faults.split())
    assert "\n%d passed, 0 failed\n" % len(faults.split()) in said, said
