"""A data store as simple as it can be: all its types, expiry and transactions, with the replies of Redis.

What other tests compare a server with. Keys end at a moment, never after a while, and none comes while a test runs.
An error is a resp.Error; a hash in a reply is a dict; replies whose order is open are sorted (`shape` does both to a
server's reply).
"""

import fractions

import resp
from support import plain_collections

WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"
NO_INTEGER = "ERR value is not an integer or out of range"
OVERFLOW = "ERR increment or decrement would overflow"
HIGHEST = 2**63 - 1


def shape(words, reply):
    """A server's reply in the form that the model gives: the same for RESP2 and RESP3."""
    name = words[0].upper()
    if isinstance(reply, list) and name == "HGETALL":
        return dict(zip(reply[::2], reply[1::2]))
    if isinstance(reply, list) and name in ("HKEYS", "HVALS"):
        return sorted(reply)
    return plain_collections.shape(words, reply)


def as_bytes(word):
    return word if isinstance(word, bytes) else str(word).encode()


def integer(text, error):
    """What Redis takes for a whole number of 64 bits."""
    try:
        number = int(text)
    except ValueError:
        raise resp.Error(error) from None
    if b"%d" % number != text or not -HIGHEST - 1 <= number <= HIGHEST:
        raise resp.Error(error)
    return number


def fraction(text, error):
    try:
        return fractions.Fraction(text.decode())
    except ValueError:
        raise resp.Error(error) from None


def as_long_double(number):
    """Rounded to 64 binary digits. Numbers below 1 must have no more."""
    unit = fractions.Fraction(2) ** (int(abs(number)).bit_length() - 64)
    return round(number / unit) * unit


def decimal(number):
    """A multiple of a quarter as Redis writes it."""
    whole, quarters = divmod(abs(number) * 4, 4)
    text = "%d%s" % (whole, ("", ".25", ".5", ".75")[int(quarters)])
    return ("-" + text if number < 0 else text).encode()


class Timed(bytes):
    """The value of a field that ends by itself."""

    def __new__(cls, value, end):
        made = super().__new__(cls, value)
        made.end = end
        return made


def end_of(value):
    return getattr(value, "end", -1)


TYPES = {bytes: b"string", dict: b"hash", frozenset: b"set", tuple: b"list", plain_collections.Scores: b"zset"}


class Store(plain_collections.Collections):
    """Keys with their values, each of one of TYPES, and when they end."""

    def __init__(self):
        self.values = {}
        self.ends = {}  # milliseconds since 1970
        self.changes = {}  # how often a key was written: what WATCH looks at

    def run(self, words):
        """The reply to a command that is no matter of transactions; an error as an object."""
        run = getattr(self, "_" + words[0].lower())
        try:
            return run(*map(as_bytes, words[1:]))
        except resp.Error as error:
            return error

    def contents(self):
        """{key: (value, when it ends, {field: when that ends})}"""
        return {key: (value, self.ends.get(key, -1),
                      {field: end_of(held) for field, held in value.items() if isinstance(held, Timed)}
                      if isinstance(value, dict) else {})
                for key, value in self.values.items()}

    # -- what commands are made of

    def _held(self, key, kind):
        value = self.values.get(key)
        if value is not None and type(value) is not kind:  # a sorted set is a dict, too
            raise resp.Error(WRONG_TYPE)
        return value

    def _text(self, key):
        return self._held(key, bytes) or b""

    def _fields(self, key):
        return self._held(key, dict) or {}

    def _write(self, key, value, end=None):
        """A new value: `end` is as it was, unless it is given (-1: none). Only a string can be empty."""
        self.changes[key] = self.changes.get(key, 0) + 1
        if not value and value != b"":
            self.values.pop(key, None)
            self.ends.pop(key, None)
            return
        self.values[key] = value
        if end == -1:
            self.ends.pop(key, None)
        elif end is not None:
            self.ends[key] = end

    # -- strings

    def _set(self, key, value, *options):
        words = [option.upper() for option in options]
        old = self._held(key, bytes) if b"GET" in words else None
        refused = b"NX" in words and key in self.values or b"XX" in words and key not in self.values
        if not refused:
            end = int(words[words.index(b"PXAT") + 1]) if b"PXAT" in words else None if b"KEEPTTL" in words else -1
            self._write(key, value, end)
        return old if b"GET" in words else None if refused else b"OK"

    def _get(self, key):
        return self._held(key, bytes)

    def _getdel(self, key):
        old = self._held(key, bytes)
        if old is not None:
            self._write(key, None)
        return old

    def _append(self, key, value):
        self._write(key, self._text(key) + value)
        return len(self.values[key])

    def _setrange(self, key, offset, part):
        value, offset = self._text(key), int(offset)
        if part:
            value = value[:offset].ljust(offset, b"\0") + part + value[offset + len(part):]
            self._write(key, value)
        return len(value)

    def _strlen(self, key):
        return len(self._text(key))

    def _mset(self, *words):
        for key, value in zip(words[::2], words[1::2]):
            self._write(key, value, -1)
        return b"OK"

    def _mget(self, *keys):
        return [value if isinstance(value, bytes) else None for value in map(self.values.get, keys)]

    def _incrby(self, key, by):
        held = self._held(key, bytes)
        number = integer(b"0" if held is None else held, NO_INTEGER) + int(by)
        if not -HIGHEST - 1 <= number <= HIGHEST:
            raise resp.Error(OVERFLOW)
        self._write(key, b"%d" % number)
        return number

    # -- keys

    def _del(self, *keys):
        there = [key for key in dict.fromkeys(keys) if key in self.values]
        for key in there:
            self._write(key, None)
        return len(there)

    _unlink = _del

    def _exists(self, *keys):
        return sum(key in self.values for key in keys)

    def _type(self, key):
        return TYPES[type(self.values[key])] if key in self.values else b"none"

    def _rename(self, source, target):
        if source not in self.values:
            raise resp.Error("ERR no such key")
        if source != target:
            self._write(target, self.values[source], self.ends.get(source, -1))
            self._write(source, None)
        return b"OK"

    def _copy(self, source, target, *replace):
        if source == target:
            raise resp.Error("ERR source and destination objects are the same")
        if source not in self.values or target in self.values and not replace:
            return 0
        self._write(target, self.values[source], self.ends.get(source, -1))
        return 1

    def _pexpireat(self, key, at):
        if key not in self.values:
            return 0
        # What is past ends the key at once.
        self._write(key, *((self.values[key], int(at)) if int(at) > 1 else (None,)))
        return 1

    def _pexpiretime(self, key):
        return self.ends.get(key, -1) if key in self.values else -2

    def _persist(self, key):
        if key not in self.ends:
            return 0
        self._write(key, self.values[key], -1)
        return 1

    def _flushall(self):
        for key in list(self.values):
            self._write(key, None)
        return b"OK"

    def _unwatch(self):  # within a transaction, whose end does it
        return b"OK"

    # -- hashes

    def _hset(self, key, *words):
        old = self._fields(key)
        new = {**old, **dict(zip(words[::2], words[1::2]))}
        self._write(key, new)
        return len(new) - len(old)

    def _hmset(self, key, *words):
        self._hset(key, *words)
        return b"OK"

    def _hsetnx(self, key, field, value):
        return 0 if field in self._fields(key) else self._hset(key, field, value)

    def _hget(self, key, field):
        return self._fields(key).get(field)

    def _hmget(self, key, *fields):
        return list(map(self._fields(key).get, fields))

    def _hgetall(self, key):
        return dict(self._fields(key))

    def _hkeys(self, key):
        return sorted(self._fields(key))

    def _hvals(self, key):
        return sorted(self._fields(key).values())

    def _hlen(self, key):
        return len(self._fields(key))

    def _hexists(self, key, field):
        return int(field in self._fields(key))

    def _hstrlen(self, key, field):
        return len(self._fields(key).get(field, b""))

    def _hdel(self, key, *fields):
        old = self._fields(key)
        left = {field: value for field, value in old.items() if field not in fields}
        if len(left) < len(old):
            self._write(key, left)
        return len(old) - len(left)

    def _hincrby(self, key, field, by):
        number = integer(self._fields(key).get(field, b"0"), "ERR hash value is not an integer") + int(by)
        if not -HIGHEST - 1 <= number <= HIGHEST:
            raise resp.Error(OVERFLOW)
        self._replace(key, field, b"%d" % number)
        return number

    def _hincrbyfloat(self, key, field, by):
        held = fraction(self._fields(key).get(field, b"0"), "ERR hash value is not a float")
        text = decimal(as_long_double(held + fraction(by, "")))
        self._replace(key, field, text)
        return text

    # -- fields that end by themselves: at once, if the moment has passed

    def _replace(self, key, field, value):
        """The field ends when it did."""
        end = end_of(self._fields(key).get(field))
        self._hset(key, field, value if end == -1 else Timed(value, end))

    def _end_fields(self, key, fields, end):
        """`end` -1: they do not."""
        if not fields:
            return
        held = dict(self._fields(key))
        for field in fields:
            value = bytes(held.pop(field))
            if end > 1:
                held[field] = Timed(value, end)
            elif end == -1:
                held[field] = value
        self._write(key, held)

    def _hpexpireat(self, key, end, *words):
        end, fields = int(end), words[words.index(b"FIELDS") + 2:]
        allows = {b"NX": lambda old: old == -1, b"XX": lambda old: old != -1, b"GT": lambda old: -1 < old < end,
                  b"LT": lambda old: old == -1 or old > end, b"FIELDS": lambda old: True}[words[0]]
        held = self._fields(key)
        changed = [field for field in fields if field in held and allows(end_of(held[field]))]
        self._end_fields(key, changed, end)
        return [-2 if field not in held else 0 if field not in changed else 1 if end > 1 else 2 for field in fields]

    def _hpexpiretime(self, key, _, count, *fields):
        held = self._fields(key)
        return [end_of(held[field]) if field in held else -2 for field in fields]

    def _hpersist(self, key, _, count, *fields):
        held = self._fields(key)
        self._end_fields(key, [field for field in fields if end_of(held.get(field)) != -1], -1)
        return [-2 if field not in held else -1 if end_of(held[field]) == -1 else 1 for field in fields]

    def _hgetdel(self, key, _, count, *fields):
        values = self._hmget(key, *fields)
        self._hdel(key, *fields)
        return values

    def _hgetex(self, key, *words):
        fields = words[words.index(b"FIELDS") + 2:]
        values = self._hmget(key, *fields)
        there = [field for field, value in zip(fields, values) if value is not None]
        if words[0] == b"PXAT":
            self._end_fields(key, there, int(words[1]))
        elif words[0] == b"PERSIST":
            self._hpersist(key, b"FIELDS", b"", *there)
        return values

    def _hsetex(self, key, *words):
        pairs = words[words.index(b"FIELDS") + 2:]
        fields, held = pairs[::2], self._fields(key)
        if b"FNX" in words and any(field in held for field in fields) or \
                b"FXX" in words and not all(field in held for field in fields):
            return 0
        if b"KEEPTTL" in words:
            for field, value in zip(fields, pairs[1::2]):
                self._replace(key, field, value)
            return 1
        self._hset(key, *pairs)
        if b"PXAT" in words:
            self._end_fields(key, fields, int(words[words.index(b"PXAT") + 1]))
        return 1


class Session:
    """One client of a store, with its transaction."""

    def __init__(self, store):
        self.store = store
        self.queue = None  # since MULTI: the commands
        self.broken = False
        self.watched = {}  # key: how often it had been written

    @property
    def free(self):
        """Whether it is in no transaction, and watches nothing."""
        return self.queue is None and not self.watched

    def run(self, words):
        name = words[0].upper()
        if name in ("MULTI", "EXEC", "DISCARD", "WATCH", "UNWATCH"):
            return getattr(self, "_" + name.lower())(*map(as_bytes, words[1:]))
        if name == "GET" and len(words) != 2:
            self.broken = True
            return resp.Error("ERR wrong number of arguments for 'get' command")
        if self.queue is not None:
            self.queue.append(words)
            return b"QUEUED"
        return self.store.run(words)

    def _end(self):
        self.queue, self.broken, self.watched = None, False, {}

    def _multi(self):
        if self.queue is not None:
            return resp.Error("ERR MULTI calls can not be nested")
        self.queue, self.broken = [], False
        return b"OK"

    def _discard(self):
        if self.queue is None:
            return resp.Error("ERR DISCARD without MULTI")
        self._end()
        return b"OK"

    def _exec(self):
        if self.queue is None:
            return resp.Error("ERR EXEC without MULTI")
        queue, broken = self.queue, self.broken
        changed = any(self.store.changes.get(key, 0) != count for key, count in self.watched.items())
        self._end()
        if broken:
            return resp.Error("EXECABORT Transaction discarded because of previous errors.")
        return None if changed else [self.store.run(words) for words in queue]

    def _watch(self, *keys):
        if self.queue is not None:
            return resp.Error("ERR WATCH inside MULTI is not allowed")
        for key in keys:
            self.watched.setdefault(key, self.store.changes.get(key, 0))
        return b"OK"

    def _unwatch(self):
        if self.queue is not None:
            self.queue.append(["UNWATCH"])
            return b"QUEUED"
        self.watched = {}
        return b"OK"
