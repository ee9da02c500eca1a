"""The file of --logfile, as those who rotate logs and fill disks treat it."""

import pytest

from conftest import skein_only
from support.log_lines import provoke
from support.waits import poll_until

pytestmark = skein_only


@pytest.fixture
def node(make_node, tmp_path):
    (tmp_path / "log").mkdir()
    return make_node(logfile=str(tmp_path / "log" / "node.log")).start()


@pytest.fixture
def log(tmp_path):
    return tmp_path / "log" / "node.log"


def lines(path):
    return [line for line in path.read_text(encoding="utf-8").splitlines() if "protocol error" in line]


def await_lines(path, count):
    """The line is written behind the client's back."""
    poll_until(lambda: path.exists() and len(lines(path)) == count, 10)


def test_a_log_that_is_moved_away_is_there_again_with_the_next_line(node, log):
    provoke(node)
    await_lines(log, 1)
    for number in (1, 2):
        moved = log.with_suffix(".%d" % number)
        log.rename(moved)
        provoke(node)
        await_lines(log, 1)
        assert len(lines(moved)) == 1
    log.unlink()
    provoke(node)
    await_lines(log, 1)


def test_a_log_that_is_copied_and_truncated(node, log):
    provoke(node)
    await_lines(log, 1)
    log.write_bytes(b"")
    provoke(node)
    await_lines(log, 1)
    assert b"\0" not in log.read_bytes(), "what comes next is appended, not written where the old end was"


def test_a_folder_that_vanishes_and_comes_back(node, log):
    away = log.parent.with_name("away")
    log.parent.rename(away)
    provoke(node)
    await_lines(away / "node.log", 1)  # lines go on where they went
    log.parent.mkdir()
    provoke(node)
    await_lines(log, 1)


def test_a_full_disk_is_no_reason_to_stop(make_node):
    node = make_node(logfile="/dev/full").start()
    provoke(node)
    assert node.call("PING") == b"PONG"
    assert node.terminate() == 0


@pytest.mark.parametrize("name", ["/dev/stdout", "/dev/stderr"])
def test_the_standard_streams_by_name(make_node, name):
    node = make_node(logfile=name).start()
    provoke(node)
    await_lines(node.log, 1)


def test_the_level_at_run_time(node, log):
    provoke(node)
    await_lines(log, 1)
    assert node.call("CONFIG", "SET", "loglevel", "warning") == b"OK"
    provoke(node)
    assert node.call("CONFIG", "SET", "loglevel", "notice") == b"OK"
    provoke(node)
    await_lines(log, 2)


def test_errors_stand_in_the_log_once(make_node, tmp_path):
    busy = make_node().start()
    node = make_node(port=busy.port, logfile=str(tmp_path / "node.log")).launch()
    assert node.wait() == 2
    said = [line for line in (tmp_path / "node.log").read_text(encoding="utf-8").splitlines() if line.startswith("E")]
    assert len(said) == 1 and str(busy.port) in said[0], said
