"""skein-admin import into and out of whole databases."""

import pytest

from benchmarks.mixed_data import content
from conftest import skein_only
from support import migrations
from support.admin_tool import Factory, admin, at
from support.import_sources import single
from support.whole_tools import ACROSS_SLOTS, WHOLE, fill, make_whole, slot_of, whole_content, write

pytestmark = [skein_only, pytest.mark.slow]


def test_a_queue_is_imported_beside_a_cache(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    source, target = single(make_node, "7.0"), make_cluster(2)
    fill(source, 0)
    fill(source, 1)
    write(source, 1, "RPUSH long" + (" " + "x" * 1000) * 2000)
    assert "skein-admin database" in admin("import", at(source), at(target[0]), "--dry-run", code=2)
    make_whole(target[0], 1)
    write(target[1], WHOLE + 1, "MSET stale:1 1 stale:2 2 stale:3 3")
    tool = start_import(source, target[0], "--replace")
    tool.await_line("In sync")
    write(source, 1, *ACROSS_SLOTS, "MOVE renamed 0", "RENAME long longer", "RPUSH longer y")
    report = tool.cut_over()
    assert (content(target), whole_content(target, 1)) == (content([source]), content([source], 1))
    assert report["keys_repaired"] == 0 and report["commands_repeated"] >= 2


def test_a_flush_of_the_target_is_repaired(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    """Half of the lost keys have names that hash to the other primary."""
    source, target = single(make_node, "7.0"), make_cluster(2)
    fill(source, 0)
    make_whole(target[0], 0)
    tool = start_import(source, target[0], "--db", 0)
    tool.await_line("In sync")
    write(target[0], WHOLE, "FLUSHDB")
    tool.await_line("Copying")
    tool.cut_over()
    assert whole_content(target, 0) == content([source])


@pytest.mark.parametrize("whole", [False, True], ids=["to sharded", "to whole"])
def test_a_whole_database_migrates_while_it_is_the_source(make_cluster: Factory, start_import: Factory,
                                                          whole: bool) -> None:
    source, target = make_cluster(2, storage_shards=2), make_cluster(2)
    make_whole(source[0], 1)
    fill(source[1], WHOLE + 1)
    if whole:
        make_whole(target[0], 2)
    tool = start_import(source[0], target[0], "--db", "1:2" if whole else "1:0")
    tool.await_line("In sync")
    assert ("its copy will be sharded" in tool.said()) != whole
    migrations.move(source[1], source[0], slot_of(1), slot_of(1))
    tool.await_line("Copying")
    tool.await_line("In sync")
    write(source[0], WHOLE + 1, *ACROSS_SLOTS)
    expected = content([source[0]], WHOLE + 1)
    tool.cut_over()
    assert (whole_content(target, 2) if whole else content(target)) == expected
