#!/usr/bin/python3
"""Makes the fixtures of this folder again: those of redis-server 7.0 (on the path) and those made by hand.

    make.py            all of them
    make.py by-hand    without redis-server: what its versions 1 to 15, Valkey 9 and modules would write

A test names every file, so none is made for nothing. Times and memory sizes in the auxiliary fields differ from run to
run.
"""
import pathlib
import struct
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2] / "ops" / "lib"))

import launcher  # noqa: E402


# ---- By hand: the format, written a second time ------------------------------------------------------------------------

def crc64(data):
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ 0x95AC9329AC4BC9B5 if crc & 1 else crc >> 1
    return crc


def length(n):
    if n < 1 << 6:
        return bytes([n])
    if n < 1 << 14:
        return bytes([0x40 | n >> 8, n & 255])
    return b"\x80" + struct.pack(">I", n) if n < 1 << 32 else b"\x81" + struct.pack(">Q", n)


def string(text):
    return length(len(text)) + text


def module_id(name, version):
    characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    number = 0
    for c in name:
        number = number << 6 | characters.index(c)
    return length(number << 10 | version)


def aux(name, value):
    return b"\xfa" + string(name) + string(value)


def write(name, head, body, checksum=True):
    data = head + body + b"\xff"
    if int(head[-2:]) >= 5:
        data += struct.pack("<Q", crc64(data) if checksum else 0)
    (HERE / name).write_bytes(data)


def redis(version):
    return b"REDIS%04d" % version


VALKEY = b"VALKEY080"
SELECT = b"\xfe\x00"
COMMON = (SELECT
          + b"\x00" + string(b"plain") + string(b"value")
          + b"\x00" + string(b"int8") + b"\xc0\xfb"
          + b"\x00" + string(b"int16") + b"\xc1\x39\x30"
          + b"\x00" + string(b"int32") + b"\xc2\x00\xca\x9a\x3b"
          + b"\x00" + string(b"lzf") + b"\xc3\x05\x14\x00a\xe0\x0a\x00"
          + b"\xfd" + struct.pack("<i", 2000000000) + b"\x00" + string(b"seconds") + string(b"s")
          + b"\xfc" + struct.pack("<q", 2000000000123) + b"\x00" + string(b"millis") + string(b"m")
          + b"\xfe\x09" + b"\x00" + string(b"plain") + string(b"in nine"))


def stream_node(field: bytes, entries: int) -> bytes:
    """The only node of a stream, with entries from 1-1 on, in each of which the field is "v"."""
    def element(value: int | bytes) -> bytes:
        head, text = (0xc000 | value, b"") if isinstance(value, int) else (0xe000 | len(value), value)
        size = 2 + len(text)
        return head.to_bytes(2, "big") + text + bytes([size] if size < 128 else [size >> 7, size & 127 | 128])

    values = [entries, 0, 1, field, 0] + [value for n in range(entries) for value in (2, 0, n, b"v", 4)]
    body = len(values).to_bytes(2, "little") + b"".join(map(element, values)) + b"\xff"
    return b"\x01" + string((1).to_bytes(8, "big") * 2) + string((4 + len(body)).to_bytes(4, "little") + body)


def by_hand():
    for version in range(1, 6):
        write("version-%d.rdb" % version, redis(version), COMMON)
    write("version-6.rdb", redis(6), COMMON)
    write("version-7.rdb", redis(7), aux(b"redis-ver", b"3.2.13") + COMMON + b"\xfb\x03\x01")
    write("version-8.rdb", redis(8), aux(b"redis-ver", b"4.0.14") + COMMON)
    write("version-9.rdb", redis(9), aux(b"redis-ver", b"6.2.14") + COMMON
          + b"\xf8\x3c\x00" + string(b"idle") + string(b"i") + b"\xf9\x07\x00" + string(b"freq") + string(b"f"))
    write("version-10.rdb", redis(10), aux(b"redis-ver", b"7.0.15") + COMMON)
    write("version-11.rdb", redis(11), aux(b"redis-ver", b"7.2.5") + COMMON)
    write("version-12.rdb", redis(12), aux(b"redis-ver", b"7.4.1") + COMMON + b"\xf4\x01\x02\x00")
    write("version-80.rdb", VALKEY, aux(b"valkey-ver", b"9.0.0") + COMMON + b"\xf4\x01\x02\x00")
    # Bytes behind the end are not looked at: commands of a pre-7 append-only file.
    write("preamble.rdb", redis(9), aux(b"aof-preamble", b"1") + COMMON)
    with open(HERE / "preamble.rdb", "ab") as file:
        file.write(b"*1\r\n$4\r\nPING\r\n")
    # Refused: a key that can be held, then one of each type that redis-server 7.0 does not write.
    fine = SELECT + b"\x00" + string(b"fine") + string(b"v")

    def refuse(name, head, rest):
        write("refused-%s.rdb" % name, head, fine + rest)

    for number, name, body in (
            (6, "module-preview", module_id("graphdata", 5)),
            (7, "module", module_id("TSDB-TYPE", 3) + b"\x00")):
        refuse("%d-%s" % (number, name), redis(9), bytes([number]) + string(b"cart:7") + body)
    # Streams: a node, the length, the counters, no groups. The last one names a long field once for 1000 entries.
    one = string(b"cart:7") + stream_node(b"f", 1) + b"\x01\x05\x00"
    write("stream-15.rdb", redis(9), SELECT + b"\x0f" + one + b"\x00")
    write("stream-21.rdb", redis(11), SELECT + b"\x15" + one + b"\x01\x01\x04\x00\x03\x00")
    # Consumer groups. The entry 1-1 was delivered twice, last at time 6; its consumer was last seen at time 7.
    entry, counters = struct.pack(">QQ", 1, 1), b"\x01\x01\x04\x00\x03"
    pending, producers = entry + struct.pack("<q", 6) + b"\x02", b"\x09\x09\x01\x01p\x01\x01i\x01\x01\x01\x00"

    def counted(*parts):
        return length(len(parts)) + b"".join(parts)

    def consumer(name, *entries, times=(7, 6)):
        return string(name) + struct.pack("<%dq" % len(times), *times) + counted(*entries)

    def group(entries, *consumers, read=b"\x02"):
        return string(b"g") + b"\x01\x01" + read + counted(*entries) + counted(*consumers)

    owner = consumer(b"c", entry)
    sound = group([pending], owner)
    write("group-15.rdb", redis(9),
          SELECT + b"\x0f" + one + counted(group([pending], consumer(b"c", entry, times=[7]), read=b"")))
    write("group-21.rdb", redis(11), SELECT + b"\x15" + one + counters + counted(sound))
    write("group-27.rdb", redis(14), SELECT + b"\x1b" + one + counters + counted(sound + counted()) + producers)
    write("group-released.rdb", redis(14),
          SELECT + b"\x1b" + one + counters + counted(group([pending]) + counted(entry)) + producers)
    for name, groups in (("unowned", [group([pending])]), ("not-pending", [group([], owner)]),
                         ("two-owners", [group([pending], owner, consumer(b"d", entry))]),
                         ("pending-twice", [group([pending, pending], owner)]),
                         ("consumer-twice", [group([pending], owner, consumer(b"c"))]), ("twice", [sound, sound])):
        write("damaged-group-%s.rdb" % name, redis(11), SELECT + b"\x15" + one + counters + counted(*groups))
    # One field of each kind that a module can save, and the end mark.
    fields = b"\x01\x05\x02" + length(70000) + b"\x03fltf\x04a double\x05" + string(b"text") + b"\x00"
    metadata = b"\xf3\x01" + struct.pack("<I", (10 << 18 | 12 << 12 | 19 << 6 | 53) << 8 | 9) + fields
    array = (b"\x04\x01\x09" + b"\x00\x00" + string(b"a long string") + b"\x01\x01" + struct.pack("<q", -7)
             + b"\x02\x02" + struct.pack("<d", 1.5) + length(10 ** 12) + b"\x03" + string(b"short"))
    refuse("key-metadata", redis(13), metadata + b"\x00" + string(b"cart:7") + string(b"v"))
    refuse("array", redis(14), b"\x1c" + string(b"cart:7") + array)
    expiry = b"\xfc" + struct.pack("<q", 2000000000123)
    write("skipped.rdb", redis(14), aux(b"redis-ver", b"8.8.0") + b"\xf7" + module_id("scdtype00", 2) + fields
          + b"\xfe\x03" + expiry + b"\x07" + string(b"series\n") + module_id("TSDB-TYPE", 3) + fields
          + b"\x00" + string(b"first") + string(b"1") + metadata + b"\x1c" + string(b"array") + array
          + b"\x00" + string(b"second") + string(b"2") + expiry + metadata + b"\x00" + string(b"third") + string(b"3"))
    many = string(b"cart:7") + stream_node(b"f" * 4000, 1000) + length(1000) + b"\x05\x00"
    refuse("stream-growth", redis(9), b"\x0f" + many + b"\x00")
    refuse("slot-import", VALKEY, b"\xf3" + string(b"0123456789abcdef") + b"\x01" + length(5) + length(9))
    refuse("module-aux", redis(9), b"\xf7" + module_id("TSDB-TYPE", 3) + b"\x02\x02\x02\x01\x00")
    refuse("function-preview", redis(10), b"\xf6" + string(b"mylib") + string(b"LUA") + b"\x00" + string(b"return 1"))
    write("refused-version-0.rdb", redis(0), fine)
    refuse("later-type", redis(17), b"\x28" + string(b"cart:7"))
    refuse("later-opcode", b"VALKEY081", b"\xf2")
    write("later-redis.rdb", redis(17), fine)
    write("later-valkey.rdb", b"VALKEY081", fine)
    write("empty-search.rdb", redis(12), b"\xf7" + module_id("scdtype00", 1) + b"\x02\x01\x00"
          + b"\xf7" + module_id("ft_index0", 23) + b"\x02\x01\x02\x00\x00" + fine)
    names, values = b"\x02" + string(b"a") + string(b"b"), string(b"x") + string(b"y")
    packed_names = string(b"\x0d\0\0\0\x02\0\x81a\x02\x81b\x02\xff")
    packed_values = string(b"\x0f\0\0\0\x03\0\x07\x01\x81x\x02\x81y\x02\xff")
    write("hash-templates.rdb", redis(15), b"\xf2\x07" + names + SELECT
          + b"\x1d" + string(b"29") + b"\x00" + packed_names + packed_values + b"\x1e" + string(b"30") + packed_values
          + b"\x1f" + string(b"31") + b"\x01" + names + values + b"\x20" + string(b"32") + b"\x07" + values)
    write("refused-version-valkey-11.rdb", b"VALKEY011", fine)


# ---- redis-server ------------------------------------------------------------------------------------------------------

class Server:
    def __init__(self, **directives):
        self.folder = tempfile.TemporaryDirectory()
        self.server = launcher.Server("redis-server", self.folder.name, **directives)

    def __enter__(self):
        self.client = self.server.__enter__().client()
        return self

    def __exit__(self, *_):
        self.server.clean_up()
        self.folder.cleanup()

    def call(self, *words):
        return self.client.call(*words)

    def save(self, name):
        self.call("SAVE")
        (HERE / name).write_bytes((pathlib.Path(self.folder.name) / "dump.rdb").read_bytes())


def strings(server):
    for text in ("0", "-128", "127", "128", "-32769", "2147483647", "2147483648", "-9223372036854775808", "007", "-0"):
        server.call("SET", "number:" + text, text)
    server.call("SET", "empty", "")
    server.call("SET", "", "the empty key")
    server.call("SET", b"binary\x00\xff\r\n", bytes(range(256)))
    server.call("SET", "repeated", "a" * 5000)
    server.call("SET", "text", "Ask not what your country can do for you - ask what you can do for your country. " * 3)
    server.call("SET", "k" * 300, "a key that is compressed")
    server.call("SET", "until", "2033", "PXAT", "2000000000123")
    server.call("SELECT", "9")
    server.call("SET", "plain", "in nine")
    server.call("SELECT", "0")


def by_redis():
    with Server() as server:
        server.save("empty-7.0.rdb")
        strings(server)
        server.save("strings-7.0.rdb")
        server.call("CONFIG", "SET", "rdbcompression", "no")
        server.save("uncompressed-7.0.rdb")
    with Server(rdbchecksum="no") as server:
        strings(server)
        server.save("unchecked-7.0.rdb")
    for policy, name in (("allkeys-lru", "lru"), ("allkeys-lfu", "lfu")):
        with Server(maxmemory_policy=policy) as server:
            server.call("SET", "k", "v")
            payload = server.call("DUMP", "k")
            server.call("RESTORE", "idle" if name == "lru" else "freq", "0", payload,
                        *(("IDLETIME", "5000") if name == "lru" else ("FREQ", "77")))
            server.save("%s-7.0.rdb" % name)
    for name, value in (("hash-listpack", "v"), ("hash", "v" * 100)):
        with Server() as server:
            server.call("HSET", "cart:7", "f", value)
            server.save("%s-7.0.rdb" % name)
    for name, members in (("set", ("a", "b")), ("set-intset", ("1", "2"))):
        with Server() as server:
            server.call("SADD", "cart:7", *members)
            server.save("%s-7.0.rdb" % name)
    with Server(list_max_listpack_size="3") as server:
        server.call("RPUSH", "cart:7", "a", "5", "b" * 30, "c", "d", "e" * 9000, "f")
        server.save("list-7.0.rdb")
    for name, member in (("zset-listpack", "a"), ("zset", "a" * 100)):
        with Server() as server:
            server.call("ZADD", "cart:7", "1", member)
            server.save("%s-7.0.rdb" % name)
    with Server() as server:
        for entry in ("1-5 f v", "2-0 f gone", "3-0 f -7", "4-0 g w 8 x"):
            server.call("XADD", "cart:7", *entry.split())
        server.call("XDEL", "cart:7", "2-0")
        server.save("stream-7.0.rdb")
    for name, words in (("group-19", ("XGROUP", "CREATE", "cart:7", "g", "0", "MKSTREAM")),
                        ("function-7.0", ("FUNCTION", "LOAD", "#!lua name=mylib\nredis.register_function('f', function() end)"))):
        with Server() as server:
            server.call(*words)
            server.save("%s.rdb" % name)


if __name__ == "__main__":
    by_hand()
    if sys.argv[1:] != ["by-hand"]:
        by_redis()
