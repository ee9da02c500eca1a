"""Random Lua scripts whose results do not depend on the time, on chance, or on the order of a server's hash tables."""

import random

KEYS = ["{t}string", "{t}list", "{t}hash", "{t}set", "{t}scores"]
# By the key that they are meant for; K stands for it, V for a value and N for a small number.
COMMANDS = [
    ["set K V", "get K", "incrby K N", "append K V", "getrange K N 9", "getdel K", "set K V nx get", "strlen K"],
    ["rpush K V V", "lpush K V", "lpop K", "rpop K 2", "lrange K N N", "lrem K N V", "lmove K K left right", "llen K"],
    ["hset K N V", "hget K N", "hincrby K N N", "hdel K N", "hmget K N N", "hlen K", "hsetnx K N V"],
    ["sadd K V V", "srem K V", "smismember K V V", "scard K", "del K", "type K", "pexpireat K 9000000000000"],
    ["zadd K N V", "zincrby K N V", "zrange K 0 N withscores", "zpopmin K", "zscore K V", "zrank K V", "persist K"],
]
FIELDS = "b B h H i I l L T i3 I5 i8 f d x s c2 c0 < > !4 !".split()


def number(chance: random.Random) -> str:
    edge = chance.choice((-1, 1)) * 2 ** chance.choice((5, 7, 8, 15, 16, 31, 32, 53)) + chance.randint(-1, 1)
    return repr(chance.choice((chance.randint(-3, 9), edge, chance.randint(-99, 99) / 4, chance.uniform(-1e3, 1e3))))


def argument(chance: random.Random) -> str:
    """A number with an exact decimal form. For other numbers, Redis occasionally passes more digits than Skein."""
    return repr(round(float(number(chance)) * 4096) / 4096)


def text(chance: random.Random, longest: int = 32) -> str:
    return "'%s'" % "".join("\\%03d" % byte for byte in chance.randbytes(chance.choice((0, 1, 3, 9, 31, longest))))


def value(chance: random.Random, depth: int = 0) -> str:
    kind = chance.randrange(7 if depth < 2 else 4)
    if kind < 4:
        return (number(chance), number(chance), text(chance), chance.choice(("true", "false", "nil")))[kind]
    items = [value(chance, depth + 1) for _ in range(chance.choice((0, 1, 3, 17 if depth else 2)))]
    if kind == 6:
        # Redis has changed how Lua hashes strings of 32 bytes and more, and so their order in a table.
        items = ["[%s] = %s" % (chance.choice((text(chance, 31), chance.randint(-1, 12))), one) for one in items]
    return "{%s}" % ", ".join(items)


def command(chance: random.Random) -> str:
    meant = chance.randrange(len(KEYS))

    def word(pattern: str) -> str:
        return {"K": "KEYS[%d]" % (1 + (meant if chance.random() < 0.97 else chance.randrange(len(KEYS)))),
                "V": chance.choice(("'a'", "'b'", "ARGV[1]", "#out", argument(chance))),
                "N": str(chance.randint(-2, 4))}.get(pattern, "'%s'" % pattern)

    words = chance.choice(COMMANDS[meant]).split()
    return "redis.%s(%s)" % (chance.choice(("call", "pcall", "pcall")), ", ".join(map(word, words)))


def structure(chance: random.Random) -> str:
    fields = chance.choices(FIELDS, k=chance.randint(1, 5))
    values = [text(chance) if field[0] in "sc" else number(chance) for field in fields if field[0] not in "x<>!"]
    form = "'%s'" % "".join(fields)
    return chance.choice(("{pcall(struct.pack, %s)}" % ", ".join([form, *values]), "{pcall(struct.size, %s)}" % form,
                          "{pcall(struct.unpack, %s, %s)}" % (form, text(chance))))


def expression(chance: random.Random) -> str:
    if chance.random() < 0.5:
        return command(chance)
    return chance.choice((
        value(chance), structure(chance), structure(chance),
        "{pcall(cjson.encode, %s)}" % value(chance),
        "{pcall(function() return cjson.decode(cjson.encode(%s)) end)}" % value(chance),
        "cmsgpack.pack(%s, %s)" % (value(chance), value(chance)),
        "cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack(%s)))" % value(chance),
        "{pcall(cmsgpack.unpack_one, %s)}" % text(chance),
        "bit.%s(%s, %d)" % (chance.choice(("bxor", "rol", "rshift", "tohex")), number(chance), chance.randint(-9, 40)),
    ))


def script(chance: random.Random) -> str:
    """It takes KEYS, and one argument."""
    lines = ["local out = {}", "cjson.encode_number_precision(14)", "redis.setresp(%d)" % chance.choice((2, 2, 3))]
    for _ in range(chance.randint(1, 6)):
        form = chance.choice(("%s", "%s", "for i = 1, 3 do %s end", "if %s then %%s end" % command(chance)))
        lines.append(form % ("out[#out + 1] = " + expression(chance)))
    return "\n".join([*lines, "return out"])
