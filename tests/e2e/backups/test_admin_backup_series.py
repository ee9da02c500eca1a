"""Backups through pipes, in a series with retention, and of unsharded clusters."""

import pathlib
import random
import signal
import subprocess
import time
import urllib.request

import pytest

from benchmarks import mixed_data
from conftest import skein_only
from support import harness, unsharded
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import LIBRARY, filled, finish, start_admin
from support.waits import await_that

pytestmark = skein_only


def piped(*words: str, data: bytes = b"", code: int = 0) -> bytes:
    done = subprocess.run([harness.admin_binary(), *words], input=data, capture_output=True, timeout=120, check=False)
    assert done.returncode == code, done.stderr
    return done.stdout


@pytest.mark.core
def test_only_an_intact_stream_changes_the_target(make_cluster: Factory, make_node: Factory) -> None:
    nodes, target = filled(make_cluster, 2, keys=300), make_node(cluster_enabled="no").start()
    target.call("SET", "kept", 1)
    stream = piped("backup", at(nodes[0]), "-")
    places = [0, 25, len(stream) - 20, *random.Random(1).sample(range(len(stream)), 3)]
    for damaged in (b"", stream[:-4], stream[:len(stream) // 2], stream + stream,
                    *(stream[:place] + bytes([stream[place] ^ 1]) + stream[place + 1:] for place in places)):
        piped("restore", "-", at(target), "--replace", data=damaged, code=2)
    assert target.call("KEYS", "*") == [b"kept"]
    piped("restore", "-", at(target), "--replace", data=stream)
    assert mixed_data.content([target]) == mixed_data.content(nodes)


def test_a_stream_can_be_a_plain_rdb_file(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("SET", "large", random.Random(1).randbytes(3 << 20))
    node.call("SAVE")
    for data in ((node.folder / "dump.rdb").read_bytes(), piped("backup", at(node), "-")):
        assert b"1 key" in piped("verify", "-", data=data)


def test_only_a_complete_backup_sets_the_metric(make_node: Factory, tmp_path: pathlib.Path) -> None:
    port = harness.free_port()
    node = make_node(cluster_enabled="no", http_port=port).start()

    def metric() -> float:
        with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port, timeout=30) as page:
            return next(float(line.split()[1]) for line in page if line.startswith(b"skein_last_backup_timestamp_sec"))

    with open("/dev/full", "wb") as full:
        assert subprocess.call([harness.admin_binary(), "backup", at(node), "-"], stdout=full, timeout=120) == 1
    admin("backup", at(node), tmp_path / "backup", "--dry-run")
    assert metric() == 0
    started = int(time.time())
    admin("backup", at(node), tmp_path / "backup")
    assert started <= metric() <= time.time()


@pytest.mark.core
def test_retention_deletes_only_older_backups_of_this_cluster(make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    (ours,), (theirs,), series = filled(make_cluster, 1, keys=10), filled(make_cluster, 1, keys=20), tmp_path / "series"
    await_that(lambda: all(node.cluster_info()["cluster_id"] for node in (ours, theirs)))

    def back_up(node: harness.Node, year: int) -> pathlib.Path:
        made = pathlib.Path(admin_json("backup", at(node), series, "--keep", 2)["folder"])
        return made.rename(series / (str(year) + made.name[4:]))

    first, second = back_up(ours, 2001), back_up(ours, 2002)
    (series / ("2003" + first.name[4:])).mkdir()  # interrupted
    assert second.name in admin("verify", series, "--latest")
    foreign = back_up(theirs, 2000)
    assert "Would delete %s" % first in admin("backup", at(ours), series, "--keep", 2, "--dry-run") and first.exists()
    third = back_up(ours, 2004)
    ours.call("FLUSHALL")
    assert "no backup was taken" in admin("backup", at(ours), series, "--keep", 1)
    assert set(series.glob("2*")) == {foreign, second, third}
    said = admin("restore", series, at(ours), "--latest", code=2)
    assert foreign.name in said and third.name in said


@pytest.mark.core
@pytest.mark.parametrize("loss", ["keys", "bytes"])
def test_small_backups_never_displace_the_last_large_one(make_node: Factory, tmp_path: pathlib.Path, loss: str) -> None:
    node, series = make_node(cluster_enabled="no").start(), tmp_path / "series"
    words, years = ["backup", at(node), series, "--keep", 2, "--cluster-name", "a"], iter(range(2001, 2020))

    def back_up() -> pathlib.Path:
        made = pathlib.Path(admin_json(*words)["folder"])
        return made.rename(series / (str(next(years)) + made.name[4:]))

    def fill() -> None:
        node.call("MSET", "large", random.Random(1).randbytes(50000), *range(200))

    fill()
    large = [back_up() for _ in range(2)]
    node.call("DEL", *(range(200) if loss == "keys" else ["large"]))
    small = [back_up() for _ in range(4)]
    assert set(series.glob("2*")) == {large[1], *small[2:]}
    assert loss == "bytes" or "keeping %s (101 keys" % large[1] in admin(*words, "--dry-run")
    fill()
    assert {small[3], back_up()} == set(series.glob("2*"))


def test_a_single_server_needs_a_name_for_its_series(make_node: Factory, tmp_path: pathlib.Path) -> None:
    words = ["backup", at(make_node(cluster_enabled="no").start()), tmp_path / "series"]
    assert "needs --cluster-name" in admin(*words, "--keep", 1, code=2)
    for name in ("a/b", ""):  # An unset shell variable must not select the backups without a cluster's name.
        assert "letters" in admin(*words, "--keep", 1, "--cluster-name", name, code=2)
    assert "--keep takes 1" in admin(*words, "--keep", 0, "--cluster-name", "a", code=2)


@pytest.mark.slow
def test_an_unsharded_cluster_keeps_its_databases_through_failovers(make_node: Factory, tmp_path: pathlib.Path) -> None:
    old = unsharded.form(make_node, cluster_node_timeout=3000)
    mixed_data.fill(old[0].port, 3000)
    with old[0].client() as client:
        for db in range(16):
            client.pipeline([["SELECT", db], ["RPUSH", "queue", db], ["SET", db, 1, "PXAT", mixed_data.FAR_FUTURE_MS]])
        client.pipeline([["SWAPDB", 0, 15], ["FUNCTION", "LOAD", LIBRARY]])
    expected = [mixed_data.content(old[:1], db) for db in range(16)]
    old[0].call("CONFIG", "SET", "snapshot-max-rate", "1kb")
    tool = start_admin("backup", at(old[1]), tmp_path / "backup")
    await_that((tmp_path / "backup").exists)
    old[0].kill()
    finish(tool)
    for node in old[1:]:
        node.kill()

    new = unsharded.form(make_node, cluster_node_timeout=3000)
    new[0].call("CLIENT", "PAUSE", 60000, "WRITE")
    tool = start_admin("restore", tmp_path / "backup", at(new[1]))
    await_that(lambda: b"cmd=function|restore" in new[0].call("CLIENT", "LIST"))
    new[0].kill()
    finish(tool)
    primary = unsharded.await_primary(new[1:])
    assert [mixed_data.content([primary], db) for db in range(16)] == expected
    assert primary.call("FCALL", "answer", 0) == 42


def test_a_damaged_or_misdated_backup_displaces_no_other(make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    (node,), series = filled(make_cluster, 1, keys=10), tmp_path / "series"

    def back_up(year: int) -> pathlib.Path:
        made = pathlib.Path(admin_json("backup", at(node), series, "--keep", 2, "--cluster-name", "a")["folder"])
        return made.rename(series / (str(year) + made.name[4:]))

    intact = back_up(2001)
    (back_up(2002) / "part-1.rdb").unlink()
    (back_up(2003) / "part-1.rdb").write_bytes(b"REDIS")
    newer = back_up(2004)
    assert intact.exists()
    assert {newer, back_up(2999)} == set(series.glob("2*"))
    assert "in the future" in admin("verify", series, "--latest", code=2)


def test_a_backup_does_not_overwrite_one_that_began_later(make_node: Factory, tmp_path: pathlib.Path) -> None:
    slow, quick = (make_node(cluster_enabled="no").start() for _ in range(2))
    quick.call("SET", "k", 1)
    slow.process.send_signal(signal.SIGSTOP)
    with subprocess.Popen([harness.admin_binary(), "backup", at(slow), tmp_path / "backup"]) as tool:
        await_that(lambda: ":%04X 01 " % slow.port in pathlib.Path("/proc/net/tcp").read_text(encoding="ascii"))
        admin("backup", at(quick), tmp_path / "backup")
        slow.process.send_signal(signal.SIGCONT)
    assert tool.returncode == 1 and admin_json("verify", tmp_path / "backup")["keys"] == 1


def test_mistakes_with_a_stream(make_node: Factory, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no").start()
    closed = subprocess.run(["sh", "-c", '"$0" backup "$1" - >&-', harness.admin_binary(), at(node)],
                            capture_output=True, timeout=120, check=False)
    assert closed.returncode == 1 and b"Bad file descriptor" in closed.stderr
    (tmp_path / "saved").write_bytes(piped("backup", at(node), "-"))
    assert "as standard input" in admin("verify", tmp_path / "saved", code=2)
