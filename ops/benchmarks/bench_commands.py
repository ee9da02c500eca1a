"""ops/bench commands: what each command on data costs the server, compared with the peers or another build.

GROUPS is the table of what is measured. In its commands `:N` and `{N}` have a random number of twelve digits.
Left out are the commands about all keys (KEYS, FLUSHALL, SWAPDB, ...) and MOVE, which no cluster has.
"""

import argparse
import csv
import io
import statistics
import subprocess
import tempfile
from typing import Any, NamedTuple, Sequence

import terminal
from benchmarks import bench_peers, bench_replay, servers

SERVER_CORE, CLIENT_CORE = 0, 1
REQUESTS = {1: 40000, 16: 240000, 64: 320000}  # of a cheap command: a third of a second, or less


class Group(NamedTuple):
    """Commands that run on the same data, on servers of their own."""

    where: str  # what the table says of the data
    fill: str  # a command, sent for each number
    commands: tuple[str, ...]
    divisor: int = 1  # of --keys: how many numbers there are
    share: float = 1  # of REQUESTS: less for dear commands
    taken: bool = False  # the commands take the data away: it is filled before each run
    family: str = ""  # a name for --only
    redis_only: bool = False  # Valkey does not have the commands


def hash_of(fields: int) -> str:
    return "HSET hash:N " + " ".join("field:%010d value:%010d" % (i, i) for i in range(fields))


def set_of(members: int, first: str = "a") -> str:
    return "SADD {tag}%s:N " % first + " ".join("member:%09d" % i for i in range(members))


def list_of(elements: int) -> str:
    return "RPUSH {tag}:N " + " ".join("element:%08d" % i for i in range(elements))


def sorted_set_of(members: int) -> str:
    return "ZADD zset:N " + " ".join("%d entry:%010d" % (i, i) for i in range(members))


def hyperloglog_of(elements: int) -> str:
    return "PFADD {tag}:N " + " ".join(map(str, range(elements)))


def stream_of(entries: int, pending: int) -> str:
    """A script that makes a stream with a group, and whose reply is one line."""
    calls = ["'DEL',k", "'XGROUP','CREATE',k,'group',0,'MKSTREAM'",
             *("'XADD',k,%d,'field','value:0123456789'" % (i + 1) for i in range(entries)),
             "'XREADGROUP','GROUP','group','worker','COUNT',%d,'STREAMS',k,'>'" % pending]
    return "EVAL (function(k)%s;end)(KEYS[1]);return(1) 1 stream:N" % ";".join(map("redis.call({})".format, calls))


GROUPS = (
    Group("", "SET key:N value:0123456789", (
        "GET key:N", "STRLEN key:N", "GETRANGE key:N 4 11", "SUBSTR key:N 4 11", "EXISTS key:N", "TYPE key:N",
        "TOUCH key:N", "TTL key:N", "PTTL key:N", "EXPIRETIME key:N", "PEXPIRETIME key:N", "OBJECT ENCODING key:N",
        "DUMP key:N", "RANDOMKEY", "DBSIZE", "SCAN 0", "SET key:N VALUE:0123456789", "SETNX key:N VALUE:0123456789",
        "GETSET key:N value:0123456789", "SETRANGE key:N 4 word", "EXPIRE key:N 100000",
        "PEXPIRE key:N 100000000", "EXPIREAT key:N 33177117420", "PEXPIREAT key:N 33177117420000", "PERSIST key:N",
        "GETEX key:N EX 100000", "SETEX key:N 100000 value:0123456789", "PSETEX key:N 100000000 value:0123456789")),
    Group("", "SET {N}a value:0123456789", ("MULTI", "RENAME", "RENAMENX", "RESTORE")),
    Group("", "SET key:N 100", ("INCR key:N", "DECR key:N", "INCRBY key:N 7", "DECRBY key:N 7", "APPEND key:N 1",
                                "INCRBYFLOAT key:N 0.5"), divisor=10),
    Group("5 keys", "SET {tag}:N value:0123456789", ("MGET" + 5 * " {tag}:N",), share=0.5),
    Group("one slot", "SET {tag}:N value:0123456789", (
        "MGET" + 10 * " {tag}:N", "MSET" + 10 * " {tag}:N VALUE:0123456789",
        "MSETNX" + 10 * " {tag}:N VALUE:0123456789", "LCS {tag}:N {tag}:N", "COPY {tag}:N {tag}copy:N REPLACE"),
        divisor=100, share=0.3),
    Group("", "SET key:N value:0123456789", ("DEL key:N", "UNLINK key:N", "GETDEL key:N"), taken=True),
    Group("16 fields", hash_of(16), (
        "HGET hash:N field:0000000007", "HMGET hash:N field:0000000003 field:0000000007",
        "HEXISTS hash:N field:0000000007", "HSTRLEN hash:N field:0000000007", "HLEN hash:N", "HRANDFIELD hash:N",
        "HSCAN hash:N 0", "HKEYS hash:N", "HVALS hash:N", "HGETALL hash:N",
        "HSET hash:N field:0000000007 VALUE:0123456789", "HMSET hash:N field:0000000007 VALUE:0123456789",
        "HSETNX hash:N field:0000000007 VALUE:0123456789", "HINCRBY hash:N number 7", "HINCRBYFLOAT hash:N float 0.5"),
        divisor=16),
    Group("16 fields", hash_of(16), ("HDEL hash:N field:0000000007",), taken=True, share=0.3),
    Group("100 fields", hash_of(100), ("HGETALL hash:N", "HKEYS hash:N", "HVALS hash:N"), divisor=100, share=0.1),
    Group("all fields", "HSET hash fld:N val:N", (
        "HGET hash fld:N", "HMGET hash fld:N fld:N", "HEXISTS hash fld:N", "HSTRLEN hash fld:N", "HLEN hash",
        "HRANDFIELD hash", "HSCAN hash 0", "HSET hash fld:N VAL:N", "HMSET hash fld:N VAL:N", "HSETNX hash fld:N VAL:N",
        "HSET hash new:N val:N", "HDEL hash fld:N")),
    Group("all fields", "HSET hash num:N 100", ("HINCRBY hash num:N 7", "HINCRBYFLOAT hash num:N 0.5")),
    Group("16 members", set_of(16), (
        "SCARD {tag}a:N", "SISMEMBER {tag}a:N member:000000007", "SMISMEMBER {tag}a:N member:000000007 none",
        "SRANDMEMBER {tag}a:N", "SMEMBERS {tag}a:N", "SSCAN {tag}a:N 0", "SADD {tag}a:N member:000000007",
        "SREM {tag}a:N none", "SMOVE {tag}a:N {tag}b:N none", "SINTER {tag}a:N {tag}a:N",
        "SINTERCARD 2 {tag}a:N {tag}a:N", "SUNION {tag}a:N {tag}a:N", "SDIFF {tag}a:N {tag}b",
        "SINTERSTORE {tag}b:N {tag}a:N {tag}a:N", "SUNIONSTORE {tag}b:N {tag}a:N {tag}a:N",
        "SDIFFSTORE {tag}b:N {tag}a:N {tag}b", "SORT {tag}a:N ALPHA", "SORT_RO {tag}a:N ALPHA"), divisor=16, share=0.3),
    Group("16 members", set_of(16), ("SPOP {tag}a:N", "SREM {tag}a:N member:000000007"), taken=True, share=0.3),
    Group("100 members", set_of(100), ("SMEMBERS {tag}a:N",), divisor=100, share=0.1),
    Group("16 integers", "SADD ids:N " + " ".join(str(i * 1000) for i in range(16)), (
        "SISMEMBER ids:N 7000", "SADD ids:N 7000", "SMEMBERS ids:N"), divisor=16, share=0.3),
    Group("all members", "SADD set member:N", (
        "SCARD set", "SISMEMBER set member:N", "SMISMEMBER set member:N member:N", "SRANDMEMBER set", "SSCAN set 0",
        "SADD set member:N", "SADD set new:N", "SPOP set", "SREM set member:N")),
    Group("16 elements", list_of(16), (
        "LLEN {tag}:N", "LINDEX {tag}:N 7", "LRANGE {tag}:N 0 -1", "LPOS {tag}:N element:00000007",
        "LSET {tag}:N 7 ELEMENT:00000007", "LMOVE {tag}:N {tag}:N LEFT RIGHT", "RPOPLPUSH {tag}:N {tag}:N",
        "LREM {tag}:N 1 none", "LTRIM {tag}:N 0 -1"), divisor=16),
    Group("16 elements", list_of(16), ("LPUSH {tag}:N element:00000016", "LPOP {tag}:N", "RPOP {tag}:N",
                                       "LMPOP 1 {tag}:N LEFT", "LINSERT {tag}:N AFTER element:00000007 new"),
          taken=True, share=0.3),
    Group("all elements", "RPUSH list element:N", (
        "LLEN list", "LINDEX list 1000", "LRANGE list 0 99", "LPOS list none MAXLEN 100", "LSET list 1000 ELEMENT:N",
        "LMOVE list list LEFT RIGHT", "RPUSH list element:N", "LPUSH list element:N", "RPUSHX list element:N",
        "LPUSHX list element:N", "LPOP list", "RPOP list")),
    Group("16 members", sorted_set_of(16), (
        "ZSCORE zset:N entry:0000000007", "ZMSCORE zset:N entry:0000000003 entry:0000000007",
        "ZRANK zset:N entry:0000000007", "ZREVRANK zset:N entry:0000000007", "ZCARD zset:N", "ZCOUNT zset:N 3 9",
        "ZLEXCOUNT zset:N - +", "ZRANGE zset:N 0 -1", "ZREVRANGE zset:N 0 -1", "ZRANGEBYSCORE zset:N 3 9",
        "ZREVRANGEBYSCORE zset:N 9 3", "ZRANGEBYLEX zset:N - +", "ZREVRANGEBYLEX zset:N + -", "ZRANDMEMBER zset:N",
        "ZSCAN zset:N 0", "ZADD zset:N __rand_int__ entry:0000000007", "ZINCRBY zset:N 7 entry:0000000007"),
        divisor=16),
    Group("16 members", sorted_set_of(16), (
        "ZREM zset:N entry:0000000007", "ZPOPMIN zset:N", "ZPOPMAX zset:N", "ZMPOP 1 zset:N MIN",
        "ZREMRANGEBYRANK zset:N 0 0", "ZREMRANGEBYSCORE zset:N 0 0",
        "ZREMRANGEBYLEX zset:N [entry:0000000000 [entry:0000000000"), taken=True, share=0.3),
    Group("all members", "ZADD zset __rand_int__ mbr:N", (
        "ZSCORE zset mbr:N", "ZMSCORE zset mbr:N mbr:N", "ZRANK zset mbr:N", "ZREVRANK zset mbr:N", "ZCARD zset",
        "ZCOUNT zset __rand_int__ __rand_int__", "ZRANGEBYSCORE zset __rand_int__ inf LIMIT 0 10",
        "ZREVRANGEBYSCORE zset __rand_int__ -inf LIMIT 0 10", "ZRANGE zset 1000 1009", "ZREVRANGE zset 0 9",
        "ZRANDMEMBER zset", "ZSCAN zset 0", "ZINCRBY zset 7 mbr:N", "ZADD zset __rand_int__ mbr:N",
        "ZADD zset __rand_int__ new:N", "ZPOPMIN zset", "ZPOPMAX zset", "ZREM zset mbr:N")),
    Group("all members", "ZADD zset 0 mbr:N", (
        "ZRANGEBYLEX zset [mbr:N + LIMIT 0 10", "ZREVRANGEBYLEX zset [mbr:N - LIMIT 0 10", "ZLEXCOUNT zset [mbr:N +")),
    Group("two of 10 members", "ZADD {tag}:N " + " ".join("%d m%d" % (i, i) for i in range(10)), (
        "ZUNION 2 {tag}:N {tag}:N", "ZINTER 2 {tag}:N {tag}:N", "ZDIFF 2 {tag}:N {tag}:N",
        "ZINTERCARD 2 {tag}:N {tag}:N", "ZUNIONSTORE {tag}to:N 2 {tag}:N {tag}:N",
        "ZINTERSTORE {tag}to:N 2 {tag}:N {tag}:N", "ZDIFFSTORE {tag}to:N 2 {tag}:N {tag}:N",
        "ZRANGESTORE {tag}to:N {tag}:N 0 -1"), divisor=100, share=0.3),
    Group("128 bytes", "SETBIT bits:N 1023 1", (
        "GETBIT bits:N 700", "BITCOUNT bits:N", "BITPOS bits:N 1", "BITFIELD_RO bits:N GET u16 #7",
        "SETBIT", "BITFIELD bits:N INCRBY u16 #7 1"), divisor=10, family="BITMAP"),
    Group("16 KiB", "SETBIT {tag}:N 131071 1", (
        "BITCOUNT {tag}:N", "BITPOS {tag}:N 1", "BITOP AND {tag}to {tag}:N {tag}:N"), divisor=1000, share=0.1,
        family="BITMAP"),
    Group("sparse", hyperloglog_of(100), (
        "PFCOUNT {tag}:N", "PFCOUNT {tag}:N {tag}:N", "PFMERGE {tag}to {tag}:N", "PFADD {tag}:N element:N"),
        divisor=1000, share=0.1, family="HYPERLOGLOG"),
    Group("dense", hyperloglog_of(2500), (
        "PFCOUNT {tag}:N", "PFCOUNT {tag}:N {tag}:N", "PFMERGE {tag}to {tag}:N", "PFADD {tag}:N element:N"),
        divisor=1000, share=0.1, family="HYPERLOGLOG"),
    Group("100 places", "GEOADD {tag}:N " + " ".join("13.%d 52.%d p%d" % (i % 10, i // 10, i) for i in range(100)), (
        "GEOPOS {tag}:N p55", "GEOHASH {tag}:N p55", "GEODIST {tag}:N p7 p55", "GEORADIUS {tag}:N 13.5 52.5 15 km",
        "GEORADIUS_RO {tag}:N 13.5 52.5 15 km", "GEORADIUSBYMEMBER {tag}:N p55 15 km",
        "GEORADIUSBYMEMBER_RO {tag}:N p55 15 km", "GEOSEARCH {tag}:N FROMMEMBER p55 BYBOX 30 30 km ASC WITHDIST",
        "GEOSEARCHSTORE {tag}to:N {tag}:N FROMMEMBER p55 BYRADIUS 15 km", "GEOADD {tag}:N 13.__rand_int__ 52.5 p7"),
        divisor=100, share=0.3, family="GEO"),
    Group("16 entries, 8 pending", stream_of(16, 8), (
        "XPENDING stream:N group", "XPENDING stream:N group - + 10", "XINFO GROUPS stream:N",
        "XINFO CONSUMERS stream:N group", "XREADGROUP GROUP group worker COUNT 4 STREAMS stream:N 0",
        "XCLAIM stream:N group other 0 7", "XAUTOCLAIM stream:N group other 0 0 COUNT 4", "XREAD STREAMS stream:N +",
        "XGROUP SETID stream:N group 8", "XGROUP(CREATE+DESTROY)", "XGROUP(CREATECONSUMER+DELCONSUMER)",
        bench_replay.STREAM_CYCLE), divisor=16, share=0.3, family="GROUPS"),
    Group("16 entries, 8 pending", stream_of(16, 8), (
        "XREADGROUP GROUP group worker COUNT 1 STREAMS stream:N >", "XACK stream:N group 7"), taken=True, share=0.1,
        family="GROUPS"),
    Group("Redis 8", stream_of(16, 8), (
        "XREADGROUP GROUP group other COUNT 4 CLAIM 0 STREAMS stream:N >", "XNACK stream:N group FAIL IDS 1 7",
        "XADD stream:N IDMP producer __rand_int__ * field value:0123456789",
        "XADD stream:N IDMPAUTO producer * field value:__rand_int__", "XCFGSET stream:N IDMP-MAXSIZE 50"),
        divisor=16, share=0.3, family="GROUPS", redis_only=True),
    Group("Redis 8", stream_of(16, 8), ("XACKDEL stream:N group IDS 1 7", "XDELEX stream:N DELREF IDS 1 7"),
          taken=True, share=0.1, family="GROUPS", redis_only=True),
)


def names() -> set[str]:
    """What --only takes: commands and families."""
    families = {group.family for group in GROUPS if group.family}
    return families | {command.split()[0] for group in GROUPS for command in group.commands}


def random_words(command: str) -> list[str]:
    return [word.replace(":N", ":__rand_int__").replace("{N}", "{__rand_int__}") for word in command.split()]


# ---- Measuring ------------------------------------------------------------------------------------------------------

def benchmark(server: servers.Server, command: str, pipeline: int, requests: int, among: int, clients: int) -> None:
    """One run of redis-benchmark."""
    done = subprocess.run(
        ["taskset", "-c", str(CLIENT_CORE), "redis-benchmark", "-p", str(server.port), "-n", str(requests), "-P",
         str(pipeline), "-c", str(clients), "-r", str(among), "--csv", *random_words(command)],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=600, check=False)
    if done.returncode != 0 or len(list(csv.DictReader(io.StringIO(done.stdout)))) != 1:
        raise RuntimeError("redis-benchmark against %s failed:\n%s%s" % (server.name, done.stdout, done.stderr))


def one_run(server: servers.Server, group: Group, command: str, pipeline: int, options: argparse.Namespace,
            share: float = 1) -> float:
    """CPU microseconds an operation."""
    share *= group.share / (8 if options.quick else 1)
    requests = max(int(REQUESTS[pipeline] * share), pipeline * options.clients)
    among = max(options.keys // group.divisor, 1)
    if group.taken:
        among = min(among, requests)
        server.write(0, among, *random_words(group.fill))
    errors, before = int(server.info("stats")["total_error_replies"]), server.cpu()
    if command in bench_replay.NAMES:
        requests = bench_replay.run(server.port, command, pipeline, requests, among, options.clients, CLIENT_CORE)
    else:
        benchmark(server, command, pipeline, requests, among, options.clients)
    spent = server.cpu() - before
    if int(server.info("stats")["total_error_replies"]) != errors:
        raise RuntimeError("%s refuses %s" % (server.name, command))
    return spent * 1e6 / requests


def measure(contestants: Sequence[servers.Server], group: Group, command: str, pipeline: int,
            options: argparse.Namespace) -> dict[str, Any]:
    runs: dict[str, list[float]] = {server.name: [] for server in contestants}
    for server in contestants:  # warms caches and buffers
        one_run(server, group, command, pipeline, options, share=0.25)
    for _ in range(options.pairs):
        for server in contestants:
            runs[server.name].append(one_run(server, group, command, pipeline, options))
    compared = bench_peers.compare(runs)
    return {"command": command.split()[0], "words": command, "where": group.where, "pipeline": pipeline,
            **compared, **bench_peers.first_pair(compared, "_us_per_op")}


def label(cell: dict[str, Any]) -> str:
    return "%(command)s (%(where)s)" % cell if cell["where"] else str(cell["command"])


def summary(cells: list[dict[str, Any]]) -> dict[str, Any]:
    """Of the commands at one pipeline depth. A command is slower if its whole interval is below 1."""
    ratios = sorted(cell["ratio"] for cell in cells)
    return {"pipeline": cells[0]["pipeline"], "cases": len(cells), "median": statistics.median(ratios),
            "lowest": ratios[0], "highest": ratios[-1], "slower": [label(cell) for cell in cells if cell["high"] < 1]}


def commands(options: argparse.Namespace) -> dict[str, Any]:
    """The table, a line for each command and pipeline."""
    results: list[dict[str, Any]] = []
    for group in GROUPS:
        chosen = [command for command in group.commands
                  if options.only is None or {command.split()[0], group.family} & set(options.only)]
        if not chosen:
            continue
        with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, \
                bench_peers.running([server for server in bench_peers.contestants(folder, SERVER_CORE, options)
                                     if server.name != "valkey" or not group.redis_only]) as contestants:
            for server in contestants:
                if not group.taken:
                    server.write(0, options.keys // group.divisor, *random_words(group.fill))
            for command in chosen:
                for pipeline in options.command_pipelines:
                    results.append(measure(contestants, group, command, pipeline, options))
                    if options.json:
                        continue
                    if len(results) == 1 or results[-1]["medians"].keys() != results[-2]["medians"].keys():
                        bench_peers.show_head("CPU µs per request, by pipeline depth", results[-1])
                    bench_peers.show("%-38s %2d" % (label(results[-1]), pipeline), results[-1])
    summaries = [summary([cell for cell in results if cell["pipeline"] == depth])
                 for depth in options.command_pipelines]
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds; %s keys or elements, %d connections"
            % (options.pairs, terminal.count(options.keys), options.clients),
            *("pipeline %(pipeline)d, %(cases)d cases: median ratio %(median).2f, lowest %(lowest).2f, "
              "highest %(highest).2f; slower: " % one + (", ".join(one["slower"]) or "none") for one in summaries))
    return {"commands": results, "commands_summary": summaries}
