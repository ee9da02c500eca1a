"""The short form, on a fleet that is upgraded first."""

import pathlib
import shlex

import servers
from driver import chaos


def test_no_acknowledged_write_is_lost_with_write_commit_replica(tmp_path: pathlib.Path) -> None:
    starts = tmp_path / "starts"
    for name in ("old", "new"):  # the same node under two names
        (tmp_path / name).write_text('#!/bin/sh\necho "%s ${PWD##*/}" >>%s\nexec %s "$@"\n' % (
            name, shlex.quote(str(starts)), shlex.quote(str(pathlib.Path(servers.built_node()).resolve()))))
        (tmp_path / name).chmod(0o755)
    said = chaos(tmp_path, "--short", "--strict", "--write-commit=replica", "--rate=600",
                 "--upgrade-from", tmp_path / "old", "--node", tmp_path / "new")
    assert said.endswith("5 passed, 0 failed\n"), said
    for index in range(6):
        versions = [line.split()[0] for line in starts.read_text().splitlines() if line.endswith(" node-%d" % index)]
        assert versions[0] == "old" and set(versions[1:]) == {"new"}
    assert "Chaos run: passed" in (tmp_path / "chaos.html").read_text()
    assert not list(tmp_path.glob("skein-chaos-*"))
