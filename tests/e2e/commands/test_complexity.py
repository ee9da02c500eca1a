"""Commands that take constant or logarithmic time in Redis do so here. Valgrind counts their instructions."""

import re
import statistics
from collections.abc import Callable, Iterator

import pytest

import resp
from conftest import skein_only
from support import harness

pytestmark = [skein_only, pytest.mark.unsanitized]
SMALL, LARGE, RUNS = 600, 9600, 5

# For each type: commands that add the element $i, commands that follow once, and the commands to measure. In those,
# $i is a new low number for each run, and $j a new high one. @ begins a key.
LOADS: dict[str, tuple[str, str, str]] = {
    "string": ("APPEND @a " + "x" * 500, "", """APPEND @a x; STRLEN @a; GETRANGE @a -9 -1; SETRANGE @a $j y;
        SETBIT @a $j 1; GETBIT @a $j; BITCOUNT @a -9 -1; BITPOS @a 1; BITFIELD @a INCRBY u8 $j 1; EXPIRE @a 9999"""),
    "hash": ("HSETEX @a EX 9999 FIELDS 1 f$i 1", "", """HGET @a f$j; HSET @a new$i v; HINCRBY @a f$j 1; HLEN @a;
        HDEL @a f$i; HRANDFIELD @a; HRANDFIELD @a 3; HRANDFIELD @a -3; HSCAN @a 0 COUNT 100; HTTL @a FIELDS 1 f$j;
        HEXPIRE @a 999 FIELDS 1 f$j; HPERSIST @a FIELDS 1 f$j; HGETDEL @a FIELDS 1 f$j"""),
    "list": ("RPUSH @a e$i", "", """LREM @a -1 e$j; LREM @a 1 e$i; LPOS @a e$j RANK -1; LINSERT @a AFTER e$i x; LLEN @a;
        LINDEX @a -1; LSET @a -1 x; LRANGE @a -3 -1; LPUSH @a x; RPOP @a; LMOVE @a @a LEFT RIGHT; LTRIM @a 1 -2;
        SORT @a BY nosort LIMIT 0 3; SORT @a BY nosort DESC LIMIT 0 3"""),
    "set": ("SADD @a m$i", "COPY @a @b; SADD @few m1 m2", """SINTERCARD 2 @a @b LIMIT 100; SINTER @a @few;
        ZINTERCARD 2 @a @b LIMIT 100; SDIFF @few @a; SISMEMBER @a m$j; SADD @a new$i; SREM @a m$j; SPOP @a 3;
        SRANDMEMBER @a 3; SMOVE @b @few m$j; SSCAN @a 0 COUNT 100; SCARD @a"""),
    "zset": ("ZADD @a $i m$i", "COPY @a @b; ZADD @few 1 m1", """ZINTERCARD 2 @a @b LIMIT 100; ZINTER 2 @a @few;
        ZDIFF 2 @few @a; ZRANK @a m$j; ZCOUNT @a 0 $j; ZRANGE @a 0 $j BYSCORE LIMIT 0 3; ZRANGESTORE @c @a -3 -1;
        ZRANDMEMBER @a 3; ZINCRBY @a 1 m$j; ZREM @a m$j; ZPOPMIN @a; ZREMRANGEBYRANK @a 5 6; ZSCAN @a 0 COUNT 100;
        SORT @a BY nosort LIMIT 0 3; SORT @a BY nosort DESC LIMIT 0 3"""),
    "stream": ("XADD @a $i f " + "v" * 20, "XGROUP CREATE @a g 0; XREADGROUP GROUP g c STREAMS @a >", """XADD @a * f v;
        XRANGE @a $j + COUNT 1; XREVRANGE @a $i - COUNT 3; XREADGROUP GROUP g c COUNT 1 STREAMS @a >; XDEL @a $j;
        XACK @a g $j; XCLAIM @a g d 0 $j; XAUTOCLAIM @a g d 0 0 COUNT 3; XPENDING @a g; XPENDING @a g - + 3;
        XNACK @a g FAIL IDS 1 $j; XTRIM @a MINID $i; XTRIM @a MINID $i DELREF; XINFO STREAM @a; XINFO GROUPS @a"""),
    "groups": ("XGROUP CREATE @a g$i 999 MKSTREAM",
               "".join("XADD @a %d f v;" % i for i in range(1, 99))
               + "XGROUP CREATE @a g 0; XREADGROUP GROUP g c STREAMS @a >", """XDEL @a $i; XACKDEL @a g IDS 1 $i;
        XACKDEL @a g DELREF IDS 1 $i; XACKDEL @a g ACKED IDS 1 $i; XDELEX @a DELREF IDS 1 $i; XDELEX @a ACKED IDS 1 $i;
        XTRIM @a MINID $i DELREF; XTRIM @a MINID $i ACKED; XADD @a MAXLEN 9 * f v; XACK @a g $i; XINFO STREAM @a;
        XREADGROUP GROUP g$i c STREAMS @a >; XGROUP SETID @a g$i 0; XGROUP DESTROY @a g$i"""),
    "consumers": ("XADD @a $i f v; XREADGROUP GROUP g c$i STREAMS @a >", "", """XACK @a g $j; XCLAIM @a g c$i 0 $j;
        XGROUP DELCONSUMER @a g c$j; XPENDING @a g - + 3; XAUTOCLAIM @a g d 0 0 COUNT 3; XTRIM @a MINID $i DELREF;
        XREADGROUP GROUP g d COUNT 1 CLAIM 0 STREAMS @a >; XDEL @a $j; XINFO GROUPS @a"""),
    "producers": ("XADD @a IDMP p$i m * f v", "",
                  "XADD @a IDMP p$j m * f v; XADD @a IDMP p$j n * f v; XINFO STREAM @a"),
    "keys": ("SET key:$i v", "SET {tag}a v", "SCAN 0 MATCH {tag}* COUNT 99999; KEYS {tag}*; DBSIZE; EXISTS key:$i"),
}


class Counter:
    """A node that writes a profile at each ECHO, with the instructions of the data commands since the last one."""

    def __init__(self, node: harness.Node, client: resp.Client) -> None:
        self.node, self.client = node, client

    def run(self, commands: list[str]) -> int:
        lines = [line.replace("@", "{k}").split() for line in ["ECHO start", *commands, "ECHO end"] if line.strip()]
        assert not [reply for reply in self.client.pipeline(lines) if isinstance(reply, resp.Error)]
        profiles = sorted(self.node.folder.glob("profile.*"), key=lambda path: int(path.suffix[1:]))
        count = int(re.findall(r"^totals: (\d+)", profiles[-1].read_text(encoding="utf-8"), re.M)[0])
        for profile in profiles:
            profile.unlink()
        return count


@pytest.fixture(name="counter", scope="module")
def counting_node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Counter]:
    node = harness.Node(tmp_path_factory.mktemp("counted"), cluster_bootstrap="yes", client_loops=1,
                        cluster_node_timeout=600_000)
    node.wrapper = ["valgrind", "--tool=callgrind", "--callgrind-out-file=profile", "--dump-before=skein::*::Echo(*&)",
                    "--toggle-collect=skein::node::Run*(skein::node::Call&)"]
    try:
        node.launch().await_state("ok", 300)
        with node.client(timeout=300) as client:
            yield Counter(node, client)
    finally:
        node.clean_up()


def measure(counter: Counter, kind: str, size: int) -> dict[str, float]:
    add, setup, commands = LOADS[kind]
    counter.run(["FLUSHALL", "XGROUP CREATE @a g 0 MKSTREAM" if kind == "consumers" else ""])
    counter.run(";".join([*(add.replace("$i", str(i)) for i in range(1, size + 1)), setup]).split(";"))
    return {command.strip(): statistics.median(
        counter.run([command.replace("$i", str(i + 1)).replace("$j", str(size - i))])
        for i in range(number * RUNS, (number + 1) * RUNS)) for number, command in enumerate(commands.split(";"))}


@pytest.mark.parametrize("kind", LOADS)
@pytest.mark.extras
def test_work_does_not_grow_with_the_value(counter: Counter, kind: str) -> None:
    small, large = measure(counter, kind, SMALL), measure(counter, kind, LARGE)
    assert not {command: (small[command], count) for command, count in large.items()
                if not 0 < count < 4 * small[command]}


@pytest.mark.parametrize("add, subtract", (("SADD %s m%d", "SDIFF {1}"), ("ZADD %s 1 m%d", "ZDIFF {0} {1}")))
@pytest.mark.extras
def test_a_difference_reads_each_small_set_once(counter: Counter, add: str, subtract: str) -> None:
    counter.run(["FLUSHALL", *(add % ("@0", i) for i in range(2000)), *(add % ("@%d" % i, i) for i in range(1, 100))])
    few, many = (subtract.format(count, " ".join("@%d" % i for i in range(count))) for count in (3, 100))
    assert counter.run([many]) < 2 * counter.run([few])
    assert set(counter.client.call(*many.replace("@", "{k}").split())) == {b"m%d" % i for i in (0, *range(100, 2000))}


def test_a_scan_for_a_hash_tag_pages_through_its_slot_alone(make_node: Callable[..., harness.Node]) -> None:
    node = make_node(cluster_bootstrap="yes", storage_shards=4).start()
    node.await_state("ok")
    with node.client() as client:
        client.pipeline([["SET", "{%d}%d" % (tag, i), 1] for tag in range(40) for i in range(100)])
        for tag in range(8):
            pages = [client.call("SCAN", 0, "MATCH", "{%d}*" % tag)]
            while pages[-1][0] != b"0":
                pages.append(client.call("SCAN", pages[-1][0], "MATCH", "{%d}*" % tag))
            assert {key for _, keys in pages for key in keys} == {b"{%d}%d" % (tag, i) for i in range(100)}
            assert len(pages) < 20
