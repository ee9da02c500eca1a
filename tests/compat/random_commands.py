"""The differential fuzzer: random commands, valid and invalid, on a few keys of every type, and random scripts.

A template is a command whose lower-case words are placeholders: CHOICES lists what most of them expand to, and
Generator.word() makes the others.
"""

import random
from typing import Any, Sequence

import random_scripts
from transcript import FAR_FUTURE, TTL_STEP, Session

TAGS = "stuv"  # on different storage shards
KEY_COUNTS = {"k": 8, "h": 2, "l": 2, "s": 3, "z": 3, "x": 2}  # strings, hashes, lists, sets, sorted sets, streams
KEYS = ["{%s}%s%d" % (tag, kind, number) for tag in TAGS for kind, count in KEY_COUNTS.items()
        for number in range(count)]
DATABASES = (0, 1, 2, 15)

# Templates are separated by semicolons. A number before one is its weight.
TEMPLATES = """
12 SET k v; 8 GET k; 3 SET k v setopt; 3 SET k v setopt setopt; SET k v setopt setopt setopt; 2 SETNX k v;
2 SETEX k secs v; 2 PSETEX k millis v; 2 GETSET k v; 2 GETDEL k; 3 GETEX k; 3 GETEX k getexopt;
GETEX k getexopt getexopt; 3 MSET k v k v; MSET k v k; 2 MSETNX k v k v; 3 MGET k k k; 4 APPEND k v; 3 STRLEN k;
3 SETRANGE k offset v; 3 GETRANGE k index index; GETRANGE k n n; SUBSTR k index index; 5 INCR k; 4 DECR k;
4 INCRBY k n; 3 DECRBY k n; 4 INCRBYFLOAT k float; LCS k k; LCS k k lcsopt; LCS k k lcsopt lcsopt;
LCS k k IDX lcsopt WITHMATCHLEN;

3 DEL key; DEL key key key; UNLINK key key; 3 EXISTS key key; 2 TOUCH key key; 2 TYPE key; 3 RENAME k k;
RENAME key key; 2 RENAMENX key key; 2 COPY key key; COPY k k REPLACE; COPY key key DB db; COPY k k DB db REPLACE;
COPY k k junk; MOVE key db; 3 EXPIRE key secs; 3 EXPIRE key secs condition; EXPIRE key secs condition condition;
2 PEXPIRE key millis condition; 2 EXPIREAT key at; EXPIREAT key at condition; 2 PEXPIREAT key atms condition;
3 TTL key; 2 PTTL key; 2 EXPIRETIME key; 2 PEXPIRETIME key; 2 PERSIST key; KEYS pattern; SCAN 0 scanopt; SCAN junk;
RANDOMKEY; 2 DBSIZE; SWAPDB db db; SELECT db; 4 OBJECT ENCODING key; OBJECT REFCOUNT key; OBJECT FREQ key;
OBJECT junk key; DUMP NOKEY; 2 RESTORE k ttl payload; 2 RESTORE k ttl payload restoreopt;
RESTORE k ttl payload restoreopt restoreopt; RESTORE-ASKING k ttl payload REPLACE; 2 SORT sortable ALPHA sortopt;
SORT l sortopt sortopt; SORT_RO z ALPHA sortopt; SORT sortable ALPHA STORE l;

6 HSET h field v field v; HSET h field v field; 2 HSETNX h field v; HMSET h field v; 3 HGET h field;
2 HMGET h field field; 2 HDEL h field field; HLEN h; HEXISTS h field; HSTRLEN h field; 2 HINCRBY h field n;
2 HINCRBYFLOAT h field float; 2 HGETALL h; HKEYS h; HVALS h; HRANDFIELD h nocount; HRANDFIELD h 0 junk;
HRANDFIELD NOKEY n WITHVALUES; HSCAN h junk; HSCAN h 0 COUNT 100000 scanopt; HSCAN h 0 COUNT 100000 MATCH F1*;
2 HEXPIRE h fieldsecs FIELDS 2 field field; HEXPIRE h fieldsecs condition FIELDS 1 field; HTTL h FIELDS 2 field field;
HPEXPIRETIME h FIELDS 1 field; HPERSIST h FIELDS 1 field; HGETDEL h FIELDS 1 field; HGETEX h PERSIST FIELDS 1 field;

4 RPUSH l v v v; 2 LPUSH l v; RPUSHX l v; LPUSHX l v v; 2 LPOP l; RPOP l n; LLEN l; 2 LINDEX l index; LSET l index v;
2 LRANGE l index index; LRANGE l n n; LTRIM l index index; LREM l n v; LINSERT l BEFORE v v; LINSERT l AFTER v v;
LPOS l v; LPOS l v COUNT n RANK n; LMOVE l l side side; RPOPLPUSH l l; LMPOP 2 l l side; LMPOP 1 l side COUNT n;

5 SADD s member member member; SREM s member member; SCARD s; SISMEMBER s member; SMISMEMBER s member member;
2 SMEMBERS s; SMOVE s s member; SINTER s s; SUNION s s; SDIFF s s; SINTERSTORE s s s; SUNIONSTORE s s s;
SDIFFSTORE s s s; SINTERCARD 2 s s LIMIT n; SINTERCARD n s; SPOP s 100000; SPOP s nocount; SRANDMEMBER s nocount;
SRANDMEMBER NOKEY n; SSCAN s 0 COUNT 100000 scanopt;

6 ZADD z score field score field; 2 ZADD z zaddopt zaddopt score field; 2 ZINCRBY z score field; ZREM z field field;
ZCARD z; ZSCORE z field; ZMSCORE z field field; ZRANK z field; ZREVRANK z field WITHSCORE; ZRANK z field junk;
ZCOUNT z bound bound; 2 ZRANGE z index index WITHSCORES; ZRANGE z bound bound BYSCORE limit; ZREVRANGE z index index;
ZRANGE z index index limit; ZRANGEBYSCORE z bound bound limit; ZREVRANGEBYSCORE z bound bound WITHSCORES limit;
ZRANGESTORE z z index index; ZRANGESTORE z z bound bound BYSCORE limit; ZREMRANGEBYRANK z index index;
ZREMRANGEBYSCORE z bound bound; ZPOPMIN z; ZPOPMAX z n; ZMPOP 2 z z MIN; ZMPOP 1 z MAX COUNT n;
ZUNIONSTORE z 2 z z WEIGHTS score score; ZINTERSTORE z 2 z s AGGREGATE MAX; ZINTER 2 z z WITHSCORES;
ZUNION 2 z s WITHSCORES; ZDIFF 2 z z; ZDIFFSTORE z 2 z s; ZINTERCARD 2 z z LIMIT n; ZUNION n z;
ZRANDMEMBER z nocount; ZRANDMEMBER NOKEY n WITHSCORES; ZSCAN z 0 COUNT 100000 scanopt;

4 XADD x id field v; XADD x NOMKSTREAM trim id field v; XADD x id field; XLEN x; 2 XRANGE x edge edge;
XREVRANGE x edge edge COUNT n; XDEL x id id; XTRIM x trim; XREAD COUNT n STREAMS x id; XSETID x id;
XSETID x id ENTRIESADDED n MAXDELETEDID id;

COMMAND GETKEYS any; COMMAND GETKEYSANDFLAGS any; COMMAND LIST FILTERBY PATTERN GETDE*; junk k v; junk; 3 any; PING;
ECHO v; PING v; FLUSHDB junk; CLIENT SETNAME name; CLIENT GETNAME; CLIENT GETREDIR; CLIENT NO-EVICT switch;
CLIENT UNBLOCK junk; CLIENT KILL junk junk; CLIENT LIST junk; CLIENT PAUSE junk; CLIENT REPLY junk; CLIENT junk;
CLIENT SETINFO LIB-NAME name; HELLO version; AUTH name; AUTH name name; READONLY; READWRITE; ASKING; CLUSTER KEYSLOT k;
CLUSTER COUNTKEYSINSLOT n; CLUSTER COUNTKEYSINSLOT 15891; CLUSTER GETKEYSINSLOT n n; CLUSTER ADDSLOTS n;
CLUSTER DELSLOTS junk; CLUSTER SETSLOT n junk; CLUSTER junk; CONFIG GET junk; CONFIG SET junk v; CONFIG junk;
INFO junk; MEMORY USAGE NOKEY; MEMORY junk; SLOWLOG junk; SLOWLOG GET junk; DEBUG SLEEP 0; TIME X; SHUTDOWN junk;
ACL WHOAMI; ACL CAT junk; WAIT 0 nocount; BLPOP l badtimeout; BZPOPMIN z badtimeout
"""

# Consumer groups have a scenario of their own, because they need a few long-lived streams.
GROUP_TEMPLATES = """
XGROUP CREATE x group groupid groupopt; XGROUP SETID x group groupid groupopt; XGROUP CREATECONSUMER x group consumer;
XGROUP DELCONSUMER x group consumer; XREADGROUP GROUP group consumer readopt STREAMS x readid;
XREADGROUP GROUP group consumer COUNT 2 STREAMS x >; XREADGROUP GROUP group consumer readopt STREAMS x x readid readid;
XACK x group oldid oldid; XPENDING x group; XPENDING x group edge edge n; XPENDING x group - + 100 consumer;
XPENDING x group IDLE minidle - + 5; XCLAIM x group consumer minidle oldid oldid claimopt claimopt;
XAUTOCLAIM x group consumer minidle edge; XAUTOCLAIM x group consumer 0 oldid COUNT n JUSTID; XINFO GROUPS x;
XINFO GROUPS x; XINFO CONSUMERS x group; XINFO STREAM x FULL COUNT n;
6 XADD x nextid F V; XDEL x oldid; XREAD STREAMS x +; rarely
"""
# What only Redis has.
REDIS_GROUP_TEMPLATES = GROUP_TEMPLATES + """;
XDELEX x references ids; XACKDEL x group references ids; XNACK x group nackmode ids nackopt;
XADD x references MAXLEN 6 nextid F V; XTRIM x MINID oldid references; XTRIM x references MAXLEN 4;
3 XADD x nextid F V; 2 XREADGROUP GROUP group consumer STREAMS x >; XACK x group oldid oldid oldid oldid; XLEN x
"""
# Floating-point sums have a scenario of their own, because their digits depend on the width of long double.
PORTABLE_TEMPLATES = ";".join(entry for entry in TEMPLATES.split(";") if "INCRBYFLOAT" not in entry)
FLOAT_TEMPLATES = """
4 INCRBYFLOAT k float; 4 HINCRBYFLOAT h field float; SET k v; SET k float; HSET h field v; HSET h field float; GET k;
HGET h field; INCR k; DEL k h; EXPIREAT k future; HEXPIREAT h future FIELDS 1 field; HEXPIRETIME h FIELDS 1 field;
OBJECT ENCODING k
"""

_LONG_MAX, _LONG_MIN = str(2**63 - 1), str(-2**63)
_NOT_A_TIME = [_LONG_MAX, _LONG_MIN, "X", "''", "1.5", "+5"]
# Alternatives are templates too; '' is the empty string.
CHOICES = {
    "key": ["k", "k", "k", "h", "l", "s", "z", "x"],
    "sortable": ["l", "s", "z"],
    "n": ["0", "1", "-1", "2", "5", "-5", "100", "-100", "4000", str(2**31), str(2**62), _LONG_MAX, _LONG_MIN, "X",
          "''", "1.5", "1E3", "00"],
    "nocount": ["0", "X", "''", "1.5", _LONG_MIN],
    "index": ["0", "1", "3", "-1", "-2", "-5", "100", "-100", "X"],
    "offset": ["0", "3", "7", "20", "100", "4000", "-1", "X", "536870912", _LONG_MAX],
    "float": ["0.1", "-5.25", "1E3", "3", "1E-5", "5.5E-5", "1E308", "1E400", "X", "INF", "NAN", "''"],
    "score": ["0", "-0", "1", "2", "-3", "7", "0.1", "1.5", "1E17", "1E-7", str(2**63), "INF", "-INF", "NAN", "X",
              "1E400", "''", "0X10"],
    "bound": ["-INF", "-INF", "+INF", "+INF", "0", "(1", "1.5", "(7", "X", "(", "''", "NAN"],
    "limit": ["", "LIMIT 1 3", "LIMIT 0 -1", "LIMIT -1 2", "LIMIT n n", "LIMIT 1"],
    "side": ["LEFT", "RIGHT", "LEFT", "RIGHT", "UP"],
    "secs": ["span", "span", "span", "span", "-1", "0", str(2**62), *_NOT_A_TIME[:4]],
    "fieldsecs": ["span", "span", "span", "0", "X"],
    "millis": ["spanms", "spanms", "spanms", "spanms", "-1", "0", *_NOT_A_TIME],
    "at": ["future", "future", "future", "1", "0", "-1", *_NOT_A_TIME[:4]],
    "atms": ["futurems", "futurems", "futurems", "1", "-1", str(2**62), *_NOT_A_TIME],
    "setopt": ["NX", "XX", "GET", "GET", "KEEPTTL", "EX secs", "PX millis", "EXAT at", "PXAT atms", "EX", "PERSIST"],
    "getexopt": ["PERSIST", "EX secs", "PX millis", "EXAT at", "PXAT atms", "KEEPTTL", "PX", "NX"],
    "condition": ["NX", "XX", "GT", "LT", "NOSUCH"],
    "ttl": ["0", "0", "0", "spanms", "-1", "X", "1.5"],
    "restoreopt": ["REPLACE", "REPLACE", "ABSTTL", "IDLETIME 5", "IDLETIME -5", "FREQ 5", "FREQ 256", "FREQ", "NOSUCH"],
    "lcsopt": ["LEN", "IDX", "WITHMATCHLEN", "MINMATCHLEN 2", "MINMATCHLEN X", "X"],
    "sortopt": ["", "DESC", "LIMIT 1 2", "LIMIT n n", "GET #", "NOSUCH"],
    "scanopt": ["COUNT 0", "COUNT X", "COUNT", "TYPE STREAM", "TYPE NOSUCH", "NOSUCH 1", "MATCH *1"],
    "zaddopt": ["NX", "XX", "GT", "LT", "CH", "INCR"],
    "edge": ["-", "-", "+", "+", "id", "(5-1", "(-"],
    "trim": ["MAXLEN 3", "MAXLEN = 0", "MAXLEN n", "MINID id", "MAXLEN 2 LIMIT 1"],
    "rarely": ["XGROUP DESTROY x group", "XTRIM x MAXLEN 3", "XTRIM x MINID oldid", "DEL x", "COPY x x REPLACE",
               "RENAME x x", "XSETID x nextid", "XGROUP CREATE x group 0 MKSTREAM", "XGROUP CREATE x group $"],
    "references": ["", "KEEPREF", "DELREF", "DELREF", "ACKED", "ACKED", "ACKED", "ACKED DELREF"],
    "ids": ["IDS 1 oldid", "IDS 3 oldid oldid oldid", "IDS 4 oldid oldid oldid oldid", "IDS n oldid oldid"],
    "nackmode": ["SILENT", "FAIL", "FATAL", "SILENT", "FAIL", "NOSUCH"],
    "nackopt": ["", "", "FORCE", "FORCE", "RETRYCOUNT n"],
    "group": ["G1", "G1", "G1", "G2"],
    "consumer": ["C1", "C1", "C2", "C3", "''"],
    "groupid": ["0", "0", "$", "id", "oldid", "-", "+"],
    "groupopt": ["", "MKSTREAM", "MKSTREAM", "ENTRIESREAD n", "ENTRIESREAD 2 MKSTREAM", "ENTRIESREAD"],
    "readopt": ["", "COUNT 1", "COUNT 2", "COUNT n", "NOACK", "NOSUCH"],
    "readid": [">", ">", ">", "0", "oldid", "$", "+"],
    # Either every pending entry has been idle for so long, or none.
    "minidle": ["0", "0", "0", "-1", "9999999999999", "X"],
    "claimopt": ["", "", "FORCE", "FORCE", "JUSTID", "RETRYCOUNT 7", "RETRYCOUNT -1", "RETRYCOUNT X", "IDLE n",
                 "TIME n", "LASTID oldid", "LASTID", "NOSUCH"],
    "db": ["0", "0", "0", "0", "0", "0", *map(str, DATABASES), "16", "-1", "X", "99999999999"],
    "switch": ["ON", "OFF", "MAYBE"],
    "version": ["4", "1", "X", "''"],
    "badtimeout": ["-1", "X", "''", "1E30"],
}
LITERALS: dict[str, list[Any]] = {
    "junk": ["nosuch", "foo bar", "x\ny", "18446744073709551616"],
    "name": ["alice", "", "a b", "x\ny", "\xe9"],
    "pattern": ["*", "*k1*", "*[1-3]", "{?}k?", "{t}*", "{t}k1", "*[^5]", "nothing", "\\*", "["],
    # 5, "hello" and a compressed string; then damaged payloads.
    "payload": [*map(bytes.fromhex, ("00c0050a00632f5f66832fb351", "000568656c6c6f0a006372df766534200a",
                                     "00c3050c0061e002000a0083ed21ee2cda53ce", "00c0060a00632f5f66832fb351",
                                     "0a005d9b5c400f7fa2da")), "", "junk"],
}
# These are also sent with random arguments, since no reply of theirs depends on chance or time.
ANY = """
set setnx get getex getdel getset mget mset msetnx append strlen setrange getrange substr incr decr incrby decrby
incrbyfloat lcs del unlink exists touch type rename renamenx copy move persist ttl dbsize swapdb object echo hset hsetnx
hmset hget hmget hdel hlen hexists hstrlen hincrby hincrbyfloat hgetall hkeys hvals lpush rpush lpushx rpushx lpop rpop
llen lindex lset lrange ltrim lrem linsert lpos lmove rpoplpush lmpop sadd srem scard sismember smembers smove sinter
sunion sdiff sinterstore sintercard zadd zincrby zrem zcard zscore zmscore zcount zlexcount zrange zrevrange
zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex zrangestore zremrangebyrank zremrangebyscore zremrangebylex
zpopmin zpopmax zmpop zunion zinter zdiff zunionstore zinterstore zdiffstore zintercard xlen xrange xdel xtrim
""".split()


class Generator:
    def __init__(self, chance: random.Random, templates: str = TEMPLATES, tags: Sequence[str] = TAGS) -> None:
        self._chance = chance
        self._templates: list[str] = []
        for entry in map(str.strip, templates.split(";")):
            weight, _, rest = entry.partition(" ")
            self._templates += [rest] * int(weight) if weight.isdigit() else [entry]
        self._spans: list[int] = []
        self._tags, self._tag = tags, ""
        self._last_id = 0

    def command(self) -> list[Any]:
        self._tag = self._chance.choice(self._tags)
        return self.expand(self._chance.choice(self._templates))

    def expand(self, template: str) -> list[Any]:
        words: list[Any] = []
        for word in template.split():
            if word in CHOICES:
                words += self.expand(self._chance.choice(CHOICES[word]))
            elif word == "any":
                words += [self._chance.choice(ANY), *self.expand(" ".join(
                    self._chance.choices(("key", "v"), k=self._chance.randrange(4))))]
            elif word.islower():
                words.append(self.word(word))
            else:
                words.append("" if word == "''" else word.lower() if words and self._chance.random() < 0.1 else word)
        return words

    def word(self, kind: str) -> Any:
        chance = self._chance
        if kind in LITERALS:
            return chance.choice(LITERALS[kind])
        if kind in KEY_COUNTS:  # now and then of another type, or in another slot
            kind = kind if chance.random() < 0.96 else chance.choice(list(KEY_COUNTS))
            tag = self._tag if chance.random() < 0.98 else chance.choice(TAGS)
            return "{%s}%s%d" % (tag, kind, chance.randrange(KEY_COUNTS[kind]))
        if kind in ("span", "spanms"):
            # No span is used twice, because GT and LT would then compare the times at which two commands ran.
            self._spans = self._spans or chance.sample(range(1, 20000), 19999)
            return self._spans.pop() * TTL_STEP * (1000 if kind == "spanms" else 1)
        if kind in ("future", "futurems"):
            seconds = FAR_FUTURE + chance.randrange(5) * 1000000
            return seconds * 1000 + 123 if kind == "futurems" else seconds
        if kind == "id":
            self._last_id += 1
            return chance.choice(("%d-1", "%d-1", "%d-*", "%d", "%d-x")) % chance.choice(
                (self._last_id, self._last_id, chance.randrange(self._last_id)))
        if kind == "nextid":
            self._last_id += 1
            return "%d-1" % self._last_id
        if kind == "oldid":
            return "%d-%s" % (max(self._last_id - chance.randrange(25), 0), "1" if chance.random() < 0.98 else "x")
        if kind == "field":
            return "F%d" % chance.randrange(12) if chance.random() < 0.95 else self.value()
        if kind == "member":
            return chance.randrange(12) if chance.random() < 0.9 else self.value()
        assert kind == "v", kind
        return self.value()

    def value(self) -> Any:
        chance = self._chance
        kind = chance.randrange(8)
        if kind < 3:
            return chance.randrange(-50, 50)
        if kind == 3:
            return chance.choice([2**63 - 1, -2**63, 2**63, 2**31, 0, 10000, 3.5, -0.25, 1e18])
        if kind == 4:
            return chance.choice(["", " 1", "1 ", "01", "+1", "-0", "1e3", "1e400", "inf", "nan", "0x10", "a\r\nb"])
        if kind == 5:
            return "".join(chance.choices("abc ", k=chance.choice((1, 5, 43, 44, 45, 70, 300))))
        return chance.randbytes(chance.randrange(20)) if kind == 6 else "value:%d" % chance.randrange(1000)


def _compare_data(session: Session, databases: tuple[int, ...]) -> None:
    for database in reversed(databases):
        session.call("SELECT", database)
        session.scan("COUNT", 1000)
        session.scan("MATCH", "*[1-3]", "TYPE", "string")
        for key in KEYS:
            session.note("contents of %s in database %d" % (key, database), session.contents(key))


def commands(session: Session, chance: random.Random, count: int, templates: str = PORTABLE_TEMPLATES) -> None:
    """Commands in pipelines of random length. The data is compared after every 2000, and at the end."""
    generator = Generator(chance, templates)
    for first in range(0, count, 2000):
        left = min(2000, count - first)
        while left:
            batch = [generator.command() for _ in range(min(left, chance.randrange(1, 40)))]
            session.pipeline(batch)
            left -= len(batch)
        _compare_data(session, (0,) if session.server.directives["cluster_enabled"] == "yes" else DATABASES)


def floats(session: Session, chance: random.Random, count: int) -> None:
    commands(session, chance, count // 4, FLOAT_TEMPLATES)


def groups(session: Session, chance: random.Random, count: int, templates: str = GROUP_TEMPLATES) -> None:
    """Commands on the consumer groups of a few streams."""
    generator = Generator(chance, templates, TAGS[:1])
    for _ in range(count // 20):
        session.pipeline([generator.command() for _ in range(20)])


def redis_groups(session: Session, chance: random.Random, count: int) -> None:
    groups(session, chance, count, REDIS_GROUP_TEMPLATES)


def scripts(session: Session, chance: random.Random, count: int) -> None:
    """A script, or a function, for every ten of `count` commands."""
    keys, completed = random_scripts.KEYS, 0
    for turn in range(count // 10):
        script = random_scripts.script(chance)
        if turn % 4 == 0:
            session.call("FUNCTION", "LOAD", "REPLACE",
                         "#!lua name=l\nredis.register_function('f', function(KEYS, ARGV)\n%s\nend)" % script)
        call = ("EVAL", script) if turn % 4 else ("FCALL", "f")
        completed += session.call(*call, len(keys), *keys, turn)[:1] == b"*"
        if turn % 25 == 24:
            for key in keys:
                session.note("contents of " + key, session.contents(key))
            session.call("FLUSHALL")
    assert completed >= count // 20, "most scripts must run to their end"
