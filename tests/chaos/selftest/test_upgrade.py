"""A rolling upgrade from the previous release, and a rollback to it, under load."""

import itertools
import os
import pathlib
import shlex

import pytest

from benchmarks import servers
from driver import chaos

pytestmark = pytest.mark.upgrade
# The options, the number of nodes, and what happens while the versions are mixed.
LAYOUTS = {"sharded": ([], 6, "a manual failover, a slot migration in each direction"),
           "unsharded": (["--unsharded"], 3, "a manual failover"),
           "witness": (["--witness"], 3, "a manual failover")}


def logging_starts(folder: pathlib.Path, name: str, binary: str) -> pathlib.Path:
    """A program that runs the binary, and appends `name` to the file `starts` in the node's directory."""
    program = folder / name
    program.write_text('#!/bin/sh\n[ "$1" = --version ] || echo %s >>starts\nexec %s "$@"\n'
                       % (name, shlex.quote(os.path.abspath(binary))))
    program.chmod(0o755)
    return program


@pytest.mark.parametrize("layout, write_commit", [
    *itertools.product(["sharded", "unsharded"], ["memory", "replica", "quorum"]), ("witness", "quorum")])
def test_an_upgrade_and_a_rollback_lose_no_write(layout: str, write_commit: str, tmp_path: pathlib.Path) -> None:
    options, nodes, mixed = LAYOUTS[layout]
    if write_commit != "memory":
        mixed += ", an automatic failover"
    previous, current = os.environ.get("SKEIN_PREVIOUS_NODE"), servers.built_node()
    if not previous:
        pytest.skip("needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
    assert pathlib.Path(previous).read_bytes() != pathlib.Path(current).read_bytes()
    said = chaos(tmp_path, "--only=rollback", "--short", "--strict", "--keep", "--rate=600", "--write-commit",
                 write_commit, "--upgrade-from", logging_starts(tmp_path, "old", previous),
                 "--node", logging_starts(tmp_path, "new", current), *options)
    assert said.endswith("2 passed, 0 failed\n") and said.count("with mixed versions: " + mixed) == 3, said
    histories = [path.read_text().split() for path in tmp_path.glob("skein-chaos-*/node-*/starts")]
    versions = [[name for name, _ in itertools.groupby(one)] for one in histories]
    assert versions == nodes * [["old", "new", "old", "new"]]
