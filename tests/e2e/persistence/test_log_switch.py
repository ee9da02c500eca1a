"""CONFIG SET appendonly: the log switched on and off while the node serves, as users of Redis do it."""

import threading

import pytest

import resp
from conftest import skein_only
from support import harness
from support.replicas import linked, replication
from support.waits import await_that, await_thread, poll_until
from support.wire import Wire

pytestmark = skein_only

KINDS = {"alone": {"cluster_enabled": "no"},
         "cluster": {"cluster_bootstrap": "yes", "client_loops": 2, "storage_shards": 2}}


class Configured(harness.Node):
    """A node whose directives stand in a file, which CONFIG REWRITE changes."""

    @property
    def file(self):
        return self.folder / "skein.conf"

    def command(self):
        if not self.file.exists():
            lines = ["%s %s" % (name.replace("_", "-"), value if value != "" else '""')
                     for name, value in self.directives.items()]
            self.file.write_text("\n".join(lines) + "\n", encoding="utf-8")
        return [harness.BINARY, str(self.file)]

    def ready(self):
        self.start()
        if self.directives.get("cluster_enabled") == "yes":
            self.await_state("ok")
        return self


@pytest.fixture(params=sorted(KINDS))
def make(tmp_path, request):
    made = []

    def one(**directives):
        made.append(Configured(tmp_path / ("node-%d" % len(made)), **dict(KINDS[request.param], **directives)))
        return made[-1]

    yield one
    for node in made:
        node.clean_up()


def switched_on(node):
    fields = node.info("persistence")
    return fields["aof_enabled"] == "1" and fields["aof_rewrite_in_progress"] == "0"


class Load(threading.Thread):
    """Counts upwards in keys of its own until the node is gone; `acknowledged` is the last count that was answered."""

    def __init__(self, node, name):
        super().__init__(daemon=True)
        self.node, self.key, self.acknowledged, self.errors = node, name, -1, []

    def run(self):
        number = 0
        try:
            with self.node.client() as client:
                while True:
                    reply = client.call("SET", "%s:%d" % (self.key, number), number)
                    if reply != b"OK":
                        self.errors.append(reply)
                    self.acknowledged = number
                    number += 1
        except resp.Error as error:
            self.errors.append(error)
        except OSError:
            pass


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_L05_from_rdb_to_the_log_under_load(make, policy):
    """The recipe of Redis's documentation, with writers all the time and a SIGKILL after it."""
    node = make(appendonly="no", appendfsync=policy, save="900 1").ready()
    with node.client() as client:
        client.pipeline([["SET", "before:%d" % number, "x" * 50] for number in range(20_000)])
    loads = [Load(node, "load:%d" % number) for number in range(4)]
    for load in loads:
        load.start()
    assert node.call("BGSAVE") == b"Background saving started"
    poll_until(lambda: node.info("persistence")["rdb_bgsave_in_progress"] == "0", 30)
    assert node.call("CONFIG", "SET", "appendonly", "yes") == b"OK"
    assert node.call("CONFIG", "GET", "appendonly") == [b"appendonly", b"yes"]
    poll_until(lambda: switched_on(node), 30, lambda: node.info("persistence"))
    assert node.info("persistence")["aof_last_bgrewrite_status"] == "ok"
    assert node.call("CONFIG", "SET", "save", "") == b"OK"
    assert node.call("CONFIG", "REWRITE") == b"OK"
    reached = [load.acknowledged for load in loads]
    poll_until(lambda: all(load.acknowledged > at + 50 for load, at in zip(loads, reached)), 30)
    node.kill()
    for load in loads:
        await_thread(load)
        assert not load.errors, load.errors
    node.ready()
    with node.client() as client:
        assert client.call("EXISTS", "before:0", ) == 1
        for load in loads:
            wanted = list(range(load.acknowledged + 1))
            found = client.pipeline([["GET", "%s:%d" % (load.key, number)] for number in wanted])
            missing = [number for number, value in zip(wanted, found) if value != b"%d" % number]
            # A SIGKILL keeps what was given to the system: everysec may lose what was not, a few milliseconds' worth.
            assert not missing if policy == "always" else len(missing) < 2000, (load.key, missing[:5], len(missing))
        assert client.call("DBSIZE") >= 20_000 + sum(reached)


@pytest.mark.slow
def test_until_the_bases_are_written_the_rdb_is_the_data(make):
    node = make(appendonly="no", appendfsync="always", save="900 1000000").ready()
    with node.client() as client:
        client.pipeline([["SET", "key:%d" % number, "v" * 60] for number in range(30_000)])
        assert client.call("SAVE") == b"OK"
        client.call("CONFIG", "SET", "snapshot-max-rate", 100_000)
        assert client.call("CONFIG", "SET", "appendonly", "yes") == b"OK"
        fields = node.info("persistence")
        assert fields["aof_enabled"] == "1" and fields["aof_rewrite_in_progress"] == "1"
        assert not (node.folder / "appendonlydir").exists()
        # Writes are answered, and nobody is told that they are safe.
        assert client.call("SET", "unsaved", "1") == b"OK"
        assert client.call("WAITAOF", 1, 0, 300) == [0, 0]
        assert client.call("CONFIG", "GET", "save")[1] == b"900 1000000"
    node.kill()
    node.ready()
    assert node.call("DBSIZE") == 30_000 and node.call("EXISTS", "unsaved") == 0
    # Also for a configuration that asks for the log already.
    node.kill()
    node.file.write_text(node.file.read_text().replace("appendonly no", "appendonly yes"))
    node.ready()
    assert node.call("DBSIZE") == 30_000


def test_waitaof_waits_for_the_switch(make):
    node = make(appendonly="no", snapshot_max_rate="20000").ready()
    with node.client() as client, node.client() as other:
        client.pipeline([["SET", "key:%d" % number, "v" * 60] for number in range(2_000)])
        assert client.call("CONFIG", "SET", "appendonly", "yes") == b"OK"
        client.call("SET", "last", "1")
        assert node.info("persistence")["aof_rewrite_in_progress"] == "1"
        other.call("CONFIG", "SET", "snapshot-max-rate", 0)
        assert client.call("WAITAOF", 1, 0, 0) == [1, 0]
        assert node.info("persistence")["aof_rewrite_in_progress"] == "0"


def test_a_replica_s_log_is_switched_on_while_it_follows(make_node):
    primary = make_node(cluster_enabled="no", appendonly="no").start()
    replica = make_node(cluster_enabled="no", appendonly="no", snapshot_max_rate="20000").start()
    with primary.client() as client:
        client.pipeline([["SET", "key:%d" % number, "v" * 60] for number in range(2_000)])
        assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK"
        poll_until(lambda: client.call("WAIT", 1, 100) == 1, 10)
        assert replica.call("CONFIG", "SET", "appendonly", "yes") == b"OK"
        client.call("SET", "last", "1")
        assert client.call("WAITAOF", 0, 1, 1000) == [0, 0]
        assert replica.info("persistence")["aof_rewrite_in_progress"] == "1"
        replica.call("CONFIG", "SET", "snapshot-max-rate", 0)
        assert client.call("WAITAOF", 0, 1, 20000) == [0, 1]
    assert switched_on(replica) and replica.call("GET", "last") == b"1" and replica.call("DBSIZE") == 2_001
    replica.kill()
    replica.directives["appendonly"] = "yes"
    assert replica.start().call("DBSIZE") == 2_001


def test_a_replica_s_log_is_switched_off_while_it_follows(make_node):
    primary, replica = (make_node(cluster_enabled="no", appendonly="yes").start() for _ in range(2))
    with primary.client() as client:
        assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK"
        client.call("SET", "first", "1")
        assert client.call("WAITAOF", 1, 1, 10000) == [1, 1]
        assert replica.call("CONFIG", "SET", "appendonly", "no") == b"OK"
        client.call("SET", "last", "1")
        assert client.call("WAIT", 1, 20000) == 1
        assert client.call("WAITAOF", 0, 1, 100)[1] == 0
        assert replica.call("MGET", "first", "last") == [b"1", b"1"]
        # And on again.
        assert replica.call("CONFIG", "SET", "appendonly", "yes") == b"OK"
        client.call("SET", "last", "2")
        assert client.call("WAITAOF", 1, 1, 20000) == [1, 1]
        assert replica.call("MGET", "first", "last") == [b"1", b"2"]


def test_off_keeps_the_files_and_a_later_start_says_when_they_end(make):
    """Nothing holds what was written since: the log is the newest there is, and nobody takes it for more."""
    node = make(appendonly="yes", appendfsync="always").ready()
    with node.client() as client:
        assert client.call("SET", "logged", "1") == b"OK"
        assert client.call("CONFIG", "SET", "appendonly", "no") == b"OK"
        assert client.call("CONFIG", "GET", "appendonly") == [b"appendonly", b"no"]
        fields = node.info("persistence")
        assert fields["aof_enabled"] == "0" and "aof_current_size" not in fields
        assert client.call("SET", "not logged", "1") == b"OK"
        with pytest.raises(resp.Error, match="WAITAOF cannot be used when numlocal is set but appendonly is disabled"):
            client.call("WAITAOF", 1, 0, 0)
    assert b"not logged" not in b"".join(path.read_bytes() for path in node.folder.glob("appendonlydir/*/incr.*"))
    for appendonly in ("yes", "no"):
        node.kill()
        said = len(node.log_text())
        assert harness.run([*node.command(), "--check-config"], check=False).returncode == 0
        restarted(node, appendonly, None)
        assert held(node) == {"logged": "1"}
        assert "was disabled at Unix time" in node.log_text()[said:]
        assert node.call("CONFIG", "SET", "appendonly", "no") == b"OK"
    # And on again.
    with node.client() as client:
        client.call("SET", "anew", "1")
        assert client.call("CONFIG", "SET", "appendonly", "yes") == b"OK"
        assert client.call("WAITAOF", 1, 0, 0) == [1, 0]
        assert client.call("CONFIG", "REWRITE") == b"OK"
    assert len(list(node.folder.glob("appendonlydir.replaced-*"))) == 1
    node.kill()
    node.ready()
    assert held(node) == {"logged": "1", "anew": "1"}


def test_off_and_on_under_load(make):
    node = make(appendonly="yes", appendfsync="always").ready()
    loads = [Load(node, "load:%d" % number) for number in range(3)]
    for load in loads:
        load.start()
    with node.client(timeout=30) as client:
        for _ in range(5):
            assert client.call("CONFIG", "SET", "appendonly", "no") == b"OK"
            assert client.call("CONFIG", "SET", "appendonly", "yes") == b"OK"
        assert client.call("WAITAOF", 1, 0, 0) == [1, 0]
    reached = [load.acknowledged for load in loads]
    poll_until(lambda: all(load.acknowledged > at + 20 for load, at in zip(loads, reached)), 30)
    node.kill()
    for load in loads:
        await_thread(load)
        assert not load.errors, load.errors
    node.ready()
    with node.client() as client:
        for load in loads:
            found = client.pipeline([["GET", "%s:%d" % (load.key, n)] for n in range(load.acknowledged + 1)])
            assert found == [b"%d" % n for n in range(load.acknowledged + 1)]


def test_a_switch_that_fails_says_so_and_leaves_it_off(make):
    node = make(appendonly="no").ready()
    (node.folder / "appendonlydir.new").write_text("in the way")
    with node.client() as client:
        with pytest.raises(resp.Error, match="possibly related to argument 'appendonly'.*Unable to turn on AOF"):
            client.call("CONFIG", "SET", "appendonly", "yes", "hz", "20")
        assert client.call("CONFIG", "GET", "appendonly")[1] == b"no"
        assert client.call("CONFIG", "GET", "hz")[1] == b"10", "all or none"
        assert client.call("SET", "a", "1") == b"OK"
        assert node.info("persistence")["aof_enabled"] == "0"
        (node.folder / "appendonlydir.new").unlink()
        assert client.call("CONFIG", "SET", "appendonly", "yes", "hz", "20") == b"OK"
        assert client.call("CONFIG", "GET", "hz")[1] == b"20"


def test_disk_commit_cannot_do_without_the_log(make):
    node = make(appendonly="yes", write_commit="disk").ready()
    with pytest.raises(resp.Error, match="write-commit disk"):
        node.call("CONFIG", "SET", "appendonly", "no")
    assert node.info("persistence")["aof_enabled"] == "1"


# ---- During a full synchronization ----------------------------------------------------------------------------------

MANY = 100_000
OTHER = {"yes": "no", "no": "yes"}


def fill(node, keys, name="static:%d"):
    with node.client(timeout=30) as client:
        for start in range(0, keys, 10_000):
            client.pipeline([("SET", name % number, "v" * 100) for number in range(start, start + 10_000)])


def nothing_is_switched(replica, logged):
    with replica.client() as client:
        with pytest.raises(resp.Error, match="possibly related to argument 'appendonly'.*being synchronized with its "
                                             "primary; try again later"):
            client.call("CONFIG", "SET", "appendonly", OTHER[logged], "hz", "20")
        assert client.call("CONFIG", "GET", "appendonly")[1] == logged.encode()
        assert client.call("CONFIG", "GET", "hz")[1] == b"10", "all or none"
        assert client.call("CONFIG", "SET", "appendonly", logged) == b"OK"
        with pytest.raises(resp.Error, match="being replaced by a full" if logged == "yes" else "still being loaded"):
            client.call("BGREWRITEAOF")
    assert not list(replica.folder.glob("*.replaced-*")) and not list(replica.folder.glob("*/manifest.tmp"))


def switched_after_it(primary, replica, logged):
    """As on any replica that follows."""
    with primary.client(timeout=40) as client:
        assert replica.call("CONFIG", "SET", "appendonly", OTHER[logged]) == b"OK"
        client.call("SET", "last", "1")
        assert client.call("WAIT", 1, 30000) == 1
        if logged == "no":
            assert client.call("WAITAOF", 0, 1, 30000)[1] == 1
            replica.kill()
            replica.directives["appendonly"] = "yes"
            replica.start()


@pytest.mark.slow
@pytest.mark.parametrize("logged", ["yes", "no"])
def test_nothing_is_switched_during_a_full_synchronization(make_node, logged):
    primary = make_node(cluster_enabled="no", appendonly="yes").start()
    fill(primary, MANY)
    replica = make_node(cluster_enabled="no", appendonly=logged, repl_diskless_load="flushdb").start()
    assert replica.call("SET", "own", "1") == b"OK"
    wire = Wire(primary.port)
    wire.limit = 1_000_000
    assert replica.call("REPLICAOF", "127.0.0.1", wire.port) == b"OK"
    await_that(lambda: replication(replica)["master_sync_in_progress"] == "1")
    await_that(lambda: "full synchronization with" in replica.log_text())
    nothing_is_switched(replica, logged)
    if logged == "yes":
        # A start finds what was there before.
        replica.kill()
        replica.start()
        assert replica.call("EXISTS", "own") == 1
        assert replica.call("REPLICAOF", "127.0.0.1", wire.port) == b"OK"
        await_that(lambda: replica.log_text().count("full synchronization with") == 2)
        nothing_is_switched(replica, logged)
    wire.limit = None
    await_that(lambda: linked(replica), lambda: replica.log_text()[-3000:])
    assert replica.log_text().count("full synchronization with") == (2 if logged == "yes" else 1)
    assert replica.call("DBSIZE") == MANY
    if logged == "yes":
        assert b"started" in replica.call("BGREWRITEAOF")
        poll_until(lambda: switched_on(replica), 30)
    switched_after_it(primary, replica, logged)
    assert replica.call("DBSIZE") == MANY + 1


@pytest.mark.slow
@pytest.mark.parametrize("logged", ["yes", "no"])
def test_nothing_is_switched_before_the_last_shard_is_whole(make_node, logged):
    primary = make_node(storage_shards=2, cluster_bootstrap="yes", appendonly="yes")
    wire = Wire(primary.port)
    primary.directives.update(cluster_announce_port=wire.port, cluster_announce_bus_port=primary.port + 10000)
    primary.start().await_state("ok")
    fill(primary, MANY, "{one}:%d")
    replica = make_node(storage_shards=2, client_loops=2, appendonly=logged).start()
    replica.call("CLUSTER", "MEET", "127.0.0.1", primary.port)
    await_that(lambda: replica.cluster_info()["cluster_state"] == "ok")
    wire.limit = 1_000_000
    await_that(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()) == b"OK")
    await_that(lambda: "state=online" in str(replication(primary)), lambda: replica.log_text()[-3000:])
    await_that(lambda: replica.log_text().count("full synchronization with") == 2)
    with replica.client() as client:
        with pytest.raises(resp.Error, match="being synchronized with its primary; try again later"):
            client.call("CONFIG", "SET", "appendonly", OTHER[logged])
        assert client.call("CONFIG", "GET", "appendonly")[1] == logged.encode()
    wire.limit = None
    await_that(lambda: linked(replica), lambda: replica.log_text()[-3000:])
    assert replica.log_text().count("full synchronization done") == 2
    switched_after_it(primary, replica, logged)
    assert replica.call("DBSIZE") == MANY + 1


# ---- While a flow begins --------------------------------------------------------------------------------------------


def test_a_replica_s_log_is_switched_off_between_its_question_and_the_answer(make_node):
    primary, replica = (make_node(cluster_enabled="no", appendonly="yes").start() for _ in range(2))
    wire = Wire(primary.port)
    with primary.client() as client:
        assert replica.call("REPLICAOF", "127.0.0.1", wire.port) == b"OK"
        client.call("SET", "first", "1")
        assert client.call("WAITAOF", 1, 1, 10000) == [1, 1]
        wire.holds_replies = True
        wire.cut()
        wire.mend()
        assert wire.has_held.wait(30)
        await_that(lambda: primary.info("stats")["sync_partial_ok"] == "1")
        assert replica.call("CONFIG", "SET", "appendonly", "no") == b"OK"
        wire.holds_replies = False
        client.call("SET", "last", "1")
        assert client.call("WAIT", 1, 30000) == 1
    wire.cut()
    assert primary.info("stats")["sync_full"] == "1"
    assert replica.call("MGET", "first", "last") == [b"1", b"1"]


def test_a_primary_s_log_is_switched_off_while_a_replica_waits_for_its_snapshot(make_node):
    primary = make_node(cluster_enabled="no", appendonly="yes", snapshot_max_rate="20000").start()
    replica = make_node(cluster_enabled="no", appendonly="yes").start()
    with primary.client(timeout=40) as client:
        client.pipeline([["SET", "key:%d" % number, "v" * 60] for number in range(20_000)])
        # One snapshot of a shard at a time: the replica's comes after this one.
        assert b"started" in client.call("BGSAVE")
        assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK"
        await_that(lambda: primary.info("stats")["sync_full"] == "1")
        assert client.call("CONFIG", "SET", "appendonly", "no") == b"OK"
        assert client.call("CONFIG", "SET", "snapshot-max-rate", 0) == b"OK"
        client.call("SET", "last", "1")
        await_that(lambda: linked(replica), lambda: replica.log_text()[-3000:])
        assert client.call("WAIT", 1, 30000) == 1
    assert "connection closed: " not in primary.log_text()
    assert replica.call("DBSIZE") == 20_001


def test_a_primary_s_log_is_switched_on_and_off_while_it_is_followed(make_node):
    primary, replica = (make_node(cluster_enabled="no", appendonly=logged).start() for logged in ("no", "yes"))
    with primary.client(timeout=40) as client:
        client.call("SET", "first", "1")
        assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK"
        await_that(lambda: linked(replica))
        for number, value in enumerate(("yes", "no", "yes")):
            assert client.call("CONFIG", "SET", "appendonly", value) == b"OK"
            client.call("SET", "last", number)
            assert client.call("WAITAOF", 0, 1, 30000)[1] == 1
            assert replica.call("GET", "last") == b"%d" % number
        assert client.call("WAITAOF", 1, 1, 30000) == [1, 1]


# ---- Changed by a restart -------------------------------------------------------------------------------------------

SAVES = {"saved": "3600 1", "not saved": ""}


def restarted(node, appendonly, stop="terminate"):
    if stop is not None:
        getattr(node, stop)()
    node.directives["appendonly"] = appendonly
    node.file.unlink()
    return node.ready()


def held(node):
    with node.client() as client:
        keys = sorted(client.call("KEYS", "*"))
        return {key.decode(): client.call("GET", key).decode() for key in keys}


@pytest.mark.parametrize("save", sorted(SAVES))
@pytest.mark.parametrize("stop", ["terminate", "kill"])
def test_what_is_newest_is_served_whatever_the_setting_is_now(make, save, stop):
    """The log, switched off and on by restarts, each time with a write between them."""
    node = make(appendonly="yes", appendfsync="always", save=SAVES[save]).ready()
    node.call("SET", "a", "1")
    restarted(node, "no", stop)
    assert held(node) == {"a": "1"}
    node.call("SET", "b", "2")
    kept = {"a": "1", "b": "2"} if (save, stop) == ("saved", "terminate") else {"a": "1"}
    restarted(node, "no", stop)
    assert held(node) == kept
    restarted(node, "yes", stop)
    assert held(node) == kept
    node.call("SET", "c", "3")
    for appendonly in ("yes", "no", "yes"):
        restarted(node, appendonly, stop)
        assert held(node) == {**kept, "c": "3"}
