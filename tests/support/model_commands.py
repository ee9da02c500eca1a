"""Random commands for the reference model in plain_store.py."""

import time

from support import collection_commands


class Stream:
    """Random commands of one client. It stays with one hash tag while it watches or is in a transaction: several shards
    keep a transaction to one slot."""

    def __init__(self, chance, tags, timed):
        self.chance, self.tags, self.tag = chance, tags, None
        self.timed = timed  # fields end by themselves, too
        self.later = (int(time.time()) + 100000) * 1000

    def begin(self):
        self.tag = self.chance.choice(self.tags)

    def key(self, letters="abcde"):
        return "%s%s" % (self.tag, self.chance.choice(letters))

    def any_key(self):
        return self.key("abcdefghijk")

    def field(self):
        return "f%d" % min(self.chance.randrange(12), self.chance.randrange(40))

    def value(self):
        pick = self.chance.random()
        if pick < 0.5:
            return str(self.chance.randrange(-99, 100))
        return ("text" if pick < 0.7 else "", "x" * self.chance.choice((1, 20, 21, 300)), b"\0\xff\r\n")[int(pick * 3)]

    def by(self):
        return self.chance.choice((1, -1, 7, 7, 2**63 - 1, -2**63))

    def end(self):
        return self.chance.choice((1, self.later, self.later + self.chance.randrange(10**9)))

    def set_options(self):
        choice = self.chance.choice
        return choice(([], [], ["KEEPTTL"], ["PXAT", self.end() + self.later])) + choice(([], [], ["NX"], ["XX"])) + \
            choice(([], [], ["get"]))

    def many_fields(self):
        """Enough to make a hash large, or small again."""
        fields = ["g%d" % self.chance.randrange(1500) for _ in range(300)]
        if self.chance.random() < 0.5:
            return ["HDEL", self.key(), *fields]
        return ["HSET", self.key(), *(word for field in fields for word in (field, self.value()))]

    def field_command(self):
        """One of those by which fields end."""
        choice = self.chance.choice
        fields = self.chance.sample(["f%d" % i for i in range(12)], choice((1, 1, 4)))
        named = ["FIELDS", len(fields), *fields]
        pairs = ["FIELDS", len(fields), *(word for field in fields for word in (field, self.value()))]
        end = self.chance.choice((self.end(), self.later, self.later + 1))
        ends = ["PXAT", end]
        return choice((
            lambda: ["HPEXPIREAT", self.key(), end, *choice(([], ["NX"], ["XX"], ["GT"], ["LT"])), *named],
            lambda: ["HPEXPIRETIME", self.key(), *named],
            lambda: ["HPERSIST", self.key(), *named],
            lambda: ["HGETDEL", self.key(), *named],
            lambda: ["HGETEX", self.key(), *choice(([], ends, ["PERSIST"])), *named],
            lambda: ["HSETEX", self.key(), *choice(([], [], ["FNX"], ["FXX"])), *choice((ends, ends, ["KEEPTTL"])),
                     *pairs],
        ))()

    def command(self):
        pick = self.chance.random()
        if pick < 0.005:
            return self.many_fields()
        if self.timed and pick < 0.3:
            return self.field_command()
        if pick > 0.5:
            return collection_commands.any_command(self.chance, self.key)
        choice = self.chance.choice
        key, any_key, field, value = self.key, self.any_key, self.field, self.value
        pairs = [word for _ in range(choice((1, 1, 2, 9))) for word in (field(), value())]
        return choice((
            lambda: ["SET", key(), value(), *self.set_options()],
            lambda: ["GET", key()],
            lambda: ["GETDEL", key()],
            lambda: ["APPEND", key(), value()],
            lambda: ["SETRANGE", key(), choice((0, 3, 100)), value()],
            lambda: ["STRLEN", key()],
            lambda: ["MSET", key(), value(), key(), value()],
            lambda: ["MGET", key(), key(), key()],
            lambda: ["INCRBY", key(), self.by()],
            lambda: [choice(("DEL", "UNLINK")), *(any_key() for _ in range(choice((1, 1, 3))))],
            lambda: ["EXISTS", any_key(), any_key()],
            lambda: ["TYPE", any_key()],
            lambda: ["RENAME", any_key(), any_key()],
            lambda: ["COPY", any_key(), any_key(), *choice(([], ["REPLACE"]))],
            lambda: ["PEXPIREAT", any_key(), self.end()],
            lambda: ["PEXPIRETIME", any_key()],
            lambda: ["PERSIST", any_key()],
            lambda: ["HSET", key(), *pairs],
            lambda: ["HSET", key(), *pairs],
            lambda: ["HSET", key(), *pairs],
            lambda: ["hmset", key(), *pairs],
            lambda: ["HSETNX", key(), field(), value()],
            lambda: ["HGET", key(), field()],
            lambda: ["HMGET", key(), field(), field()],
            lambda: ["HGETALL", key()],
            lambda: ["HKEYS", key()],
            lambda: ["HVALS", key()],
            lambda: ["HLEN", key()],
            lambda: ["HEXISTS", key(), field()],
            lambda: ["HSTRLEN", key(), field()],
            lambda: ["HDEL", key(), *(field() for _ in range(choice((1, 3, 30))))],
            lambda: ["HINCRBY", key(), field(), self.by()],
            # A fraction added to a large integer would be rounded differently on arm64.
            lambda: ["HINCRBYFLOAT", key(), *choice((("sum", "0.5"), ("sum", "-1.25"), (field(), "3")))],
        ))()

    def next(self, session):
        """The next command of a client in this state."""
        pick = self.chance.random()
        if session.free:
            self.begin()
            watch = ["WATCH", self.any_key(), self.any_key()]
            return ["MULTI"] if pick < 0.1 else watch if pick < 0.15 else self.command()
        if session.queue is None:  # it watches
            return ["MULTI"] if pick < 0.6 else ["UNWATCH"] if pick < 0.65 else self.command()
        return (["EXEC"] if pick < 0.2 else ["DISCARD"] if pick < 0.21 else ["GET"] if pick < 0.22 else
                ["MULTI"] if pick < 0.23 else ["WATCH", "k"] if pick < 0.24 else ["UNWATCH"] if pick < 0.25 else
                self.command())
