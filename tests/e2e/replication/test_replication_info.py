"""INFO as the tools read it that people have from Redis.

Each reader below takes a whole answer apart as its tool does, by the patterns that stand in that tool's source:
Datadog's redisdb check, telegraf's redis input, redis_exporter, Lettuce's ReplicaTopologyProvider, Sentinel's
sentinelRefreshInstanceInfo, and parse_info of python3-redis.
"""

import re
import socket
import threading

import pytest
import redis

from conftest import skein_only
from support import clusters, harness
from support.replicas import replication
from support.waits import await_that

pytestmark = skein_only

# What Redis 7 has in its section, in its order; the numbered lines stand behind min_slaves_good_slaves.
OF_REDIS = """role master_host master_port master_link_status master_last_io_seconds_ago master_sync_in_progress
slave_read_repl_offset slave_repl_offset master_sync_total_bytes master_sync_read_bytes master_sync_left_bytes
master_sync_perc master_sync_last_io_seconds_ago master_link_down_since_seconds slave_priority slave_read_only
replica_announced connected_slaves min_slaves_good_slaves slaveN master_failover_state master_replid master_replid2
master_repl_offset second_repl_offset repl_backlog_active repl_backlog_size repl_backlog_first_byte_offset
repl_backlog_histlen""".split()


def lines(text):
    """(section, name, value) of each line."""
    section, found = "", []
    for line in text.splitlines():
        if line.startswith("#"):
            section = line[2:]
        elif line:
            name, value = line.split(":", 1)
            found.append((section, name, value))
    return found


def pairs(value):
    return dict(part.split("=") for part in value.split(","))


def datadog(text):
    info = redis.Redis().response_callbacks["INFO"](text)
    return [(info[name]["ip"], info[name]["port"], info[name].get("offset", 0)) for name in info
            if re.match(r"^slave\d+", name) and isinstance(info[name], dict)]


def telegraf(text):
    found = [pairs(value) for section, name, value in lines(text)
             if section == "Replication" and re.match(r"^slave\d+", name)]
    return [(one["ip"], int(one["port"]), int(one["offset"])) for one in found]


def exporter(text):
    found = [pairs(value) for section, name, value in lines(text)
             if section == "Replication" and re.match(r"^slave\d+", name)]
    assert all(float(one["lag"]) >= 0 for one in found)
    return [(one["ip"], int(one["port"]), int(float(one["offset"]))) for one in found]


def lettuce(text):
    found = re.findall(r"^slave(\d+):([a-zA-Z,=\d.:]+)$", text.replace("\r\n", "\n"), re.MULTILINE)
    return [(re.search(r"ip=([a-zA-Z\d.:]+)", value).group(1), int(re.search(r"port=(\d+)", value).group(1)), None)
            for _, value in found]


def sentinel(text):
    found = [line for line in text.split("\r\n") if re.match(r"slave\d", line)]
    return [(line.split("ip=")[1].split(",")[0], int(line.split("port=")[1].split(",")[0]), None) for line in found]


READERS = [datadog, telegraf, exporter, lettuce, sentinel]


def text_of(node, *sections):
    return node.call("INFO", *sections).decode()


def check_form(text):
    """What holds of every answer: Redis's section is Redis's, and no value is taken for a list that is none."""
    names = [re.sub(r"^slave\d+$", "slaveN", name) for section, name, _ in lines(text) if section == "Replication"]
    assert [name for name in OF_REDIS if name in names] == list(dict.fromkeys(names))
    for _, name, value in lines(text):
        assert not ("," in value and "=" in value) or all(part.count("=") == 1 for part in value.split(",")), name
        assert re.match(r"db\d", name) is None or set(pairs(value)) >= {"keys", "expires"}
    assert "__raw__" not in redis.Redis().response_callbacks["INFO"](text)


@pytest.fixture(scope="module")
def group(tmp_path_factory):
    """A primary of three shards with two replicas."""
    folder = tmp_path_factory.mktemp("group")
    nodes = [harness.Node(folder / ("node-%d" % index), client_loops=2, storage_shards=3, appendonly="yes")
             for index in range(3)]
    try:
        primary = clusters.form(nodes, "P00")[0]
        primary.call("SET", "a", 1)
        # Both have acknowledged something.
        await_that(lambda: len(re.findall("state=online,offset=[1-9]", text_of(primary, "replication"))) == 2)
        yield nodes
    finally:
        for node in nodes:
            node.clean_up()


@pytest.mark.parametrize("sections", [[], ["all"], ["everything"], ["replication"]],
                         ids=lambda words: " ".join(words) or "plain")
def test_tools_see_each_replica_once(group, sections):
    primary, *replicas = group
    text = text_of(primary, *sections)
    check_form(text)
    for read in READERS:
        found = read(text)
        assert sorted(port for _, port, _ in found) == sorted(node.port for node in replicas), read.__name__
        assert all(ip == "127.0.0.1" and offset != 0 for ip, _, offset in found), read.__name__
    for replica in replicas:
        text = text_of(replica, *sections)
        check_form(text)
        assert all(not read(text) for read in READERS)
        plain = text.replace("\r\n", "\n")
        assert re.search(r"^role:([a-z]+)$", plain, re.MULTILINE).group(1) == "slave"
        assert re.search(r"^master_host:([a-zA-Z,=\d.:\-]+)$", plain, re.MULTILINE).group(1) == "127.0.0.1"
        assert re.search(r"^master_port:(\d+)$", plain, re.MULTILINE).group(1) == str(primary.port)


def test_what_redis_does_not_tell_has_a_section(group):
    primary, replica, _ = group
    told = {(section, name) for section, name, _ in lines(text_of(primary, "replication"))}
    assert {section for section, _ in told} == {"Replication", "Flows"}
    ours = {name for section, name in told if section == "Flows"}
    assert ours == {"master_catching_up", "holds_last_copy", "full_sync_phase", "flows_unproven", "lost_records",
                    "lost_bytes"} | {
        "replica%d%s" % (index, rest) for index in range(2) for rest in ("", "_shard0", "_shard1", "_shard2")}
    ids = {pairs(replication(primary)["replica%d" % index])["id"] for index in range(2)}
    assert len(ids) == 2 and all(re.fullmatch("[0-9a-f]{40}", one) for one in ids)
    assert [name for section, name, _ in lines(text_of(replica, "flows"))][6:] == ["flow0", "flow1", "flow2"]


def test_every_section_alone_is_understood(group):
    for node in group[:2]:
        for section in {section for section, _, _ in lines(text_of(node, "everything"))}:
            text = text_of(node, section.lower())
            check_form(text)
            assert text.startswith("# " + section)


def test_words_of_others_break_no_reader(make_node):
    """An error that a primary has written, and a name that somebody has typed."""
    def refuse(listener):
        while True:
            try:
                with listener.accept()[0] as flow:
                    flow.recv(4096)
                    flow.sendall(b"-ERR a=1, b\rslave0:ip=1.2.3.4,port=5,state=online,offset=1,lag=0\r\n")
            except OSError:
                return

    node = make_node(cluster_enabled="no").start()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=refuse, args=(listener,), daemon=True).start()
        node.call("REPLICAOF", "127.0.0.1", listener.getsockname()[1])
        await_that(lambda: "flow0_error" in replication(node))
        text = text_of(node, "everything")
        check_form(text)
        assert "a=1; b" in replication(node)["flow0_error"] and not any(read(text) for read in READERS)
        assert redis.Redis(port=node.port).info("everything")["role"] == "slave"
        node.call("REPLICAOF", "x=1,y\r\nslave0:ip=1.2.3.4,port=5", 6379)
        check_form(text_of(node, "everything"))
        assert not any(read(text_of(node, "everything")) for read in READERS)
        listener.shutdown(socket.SHUT_RDWR)
