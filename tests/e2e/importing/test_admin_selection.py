"""--db, --match and --exclude of skein-admin import and restore."""

import pathlib

import pytest

from benchmarks.mixed_data import content
from conftest import skein_only
from support import harness
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import LIBRARY
from support.import_sources import single
from support.imports import call_all, empty_target

pytestmark = [skein_only, pytest.mark.slow]
SELECTION = ["--db", "3:0", "--db", "0:5", "--match", "app:*", "--match", "j?b", "--exclude", "*:tmp"]
DATA = ["MSET app:0 0 other 0", "SELECT 3", "MSET app:3 3 job 3 app:tmp 3 x 3", "SELECT 5", "SET app:5 5"]


def names(node: harness.Node) -> dict[int, str]:
    return {db: b" ".join(sorted(keys)).decode() for db in range(16) if (keys := content([node], db))}


@pytest.mark.parametrize("method", [pytest.param("replication", marks=pytest.mark.core), "scan"])
def test_import_touches_only_the_selection(make_node: Factory, start_import: Factory, method: str) -> None:
    source, target = single(make_node, "7.0", notify_keyspace_events="KA"), empty_target(make_node)
    call_all(source, *DATA)
    call_all(target, "SET mine 1", "SELECT 3", "SET app:mine 1")
    target.call("FUNCTION", "LOAD", LIBRARY)
    assert admin_json("import", at(source), at(target), *SELECTION, "--dry-run")["keys"] == 3
    call_all(target, "SET app:stale 1")
    assert "1 key in the selection" in admin("import", at(source), at(target), *SELECTION, code=2)
    tool = start_import(source, target, *SELECTION, "--replace", "--method", method)
    tool.await_line("In sync")
    call_all(source, "SELECT 5", "MOVE app:5 0", "SELECT 3", "RENAME x app:x", "RENAME job mine", "DEL mine")
    tool.cut_over()
    assert names(target) == {0: "app:3 app:x mine", 3: "app:mine", 5: "app:0 app:5"}
    assert target.call("FCALL", "answer", 0) == 42


@pytest.mark.core
def test_restore_loads_only_the_selection(make_node: Factory, tmp_path: pathlib.Path) -> None:
    source, target = empty_target(make_node), empty_target(make_node)
    call_all(source, *DATA)
    call_all(target, "SET mine 1")
    admin("backup", at(source), tmp_path / "backup")
    words = ["restore", tmp_path / "backup", at(target), *SELECTION]
    assert "--merge" in admin(*words, "--replace", code=2)
    for wrong in ("3:1", "1:0", "x", "1:", "-1", "5:16"):
        assert "database" in admin(*words, "--merge", "--db", wrong, code=2)
    assert admin_json(*words, "--merge")["keys"] == 3
    assert names(target) == {0: "app:3 job mine", 5: "app:0"}


@pytest.mark.extras
def test_what_the_target_cannot_hold_may_be_left_out(make_node: Factory, make_cluster: Factory) -> None:
    source, target = single(make_node), make_cluster(1)[0]
    call_all(source, "SELECT 9", "SET k 1", "ARSET array 0 a", "SAVE")
    for words in (["restore", source.folder / "dump.rdb"],
                  ["import", at(source), "--cutover", "--cutover-timeout", 10000, "--ignore-commands"]):
        assert "in database 9" in admin(*words, at(target), "--db", "9:0", code=2)
        admin(*words, at(target), "--db", "9:0", "--exclude", "array")
        assert target.call("DEL", "k") == 1


@pytest.mark.extras
def test_a_selection_is_not_taken_for_all_the_data(make_node: Factory) -> None:
    source, target = single(make_node), empty_target(make_node)
    call_all(source, *DATA, "SAVE")
    importing = ["import", at(source), at(target), "--cutover", "--cutover-timeout", 10000]
    for words in (importing, ["restore", source.folder / "dump.rdb", at(target)]):
        for mistake in ("--match=typo*", "--db=7", "--db=99:0"):
            assert "check --db" in admin(*words, mistake, code=2)
    said = admin(*importing, "--db=7", "--allow-fewer-keys")
    assert "other keys were not copied" in said and "shut down" not in said
