"""Random commands on the keys of one slot, with the reply that each must have and what it must change."""

import newer_types
import resp
from model import Expiry, Held, OpenExpiry, Scores, now_ms
from scripts import Script

KEYS = 12  # a tag
DAY_MS = 86_400_000


class Tag:
    """The keys of one hash tag: one slot, so one shard. `unit` keeps what they hold."""

    def __init__(self, unit, tag):
        self.unit = unit
        self.tag = b"{%s}" % tag
        self.keys = [self.tag + b"k%d" % number for number in range(KEYS)]
        self.number = self.tag + b"number"

    def key(self, chance, state, kind):
        """One that is there with a value of this type (see Held), or is not there."""
        fitting = [key for key in self.keys if key not in state or type(state[key].value) is kind]
        # There is one for each type at any time.
        return chance.choice([*fitting, self.tag + kind.__name__.encode()])


class Transaction:
    """Commands that run as one. `parts`: (words, reply, {key: Held after}) of each."""

    def __init__(self, parts, watched):
        self.parts, self.watched = parts, watched

    def __repr__(self):
        return "a transaction of %r" % [words[:3] for words, _, _ in self.parts]

    def sent(self):
        watch = resp.encode(b"WATCH", self.watched) if self.watched else b""
        return b"".join([watch, resp.encode(b"MULTI"), *(resp.encode(*words) for words, _, _ in self.parts),
                         resp.encode(b"EXEC")])

    def reply(self, client):
        """That of EXEC, once all the others have come."""
        told = [client.reply() for _ in range(bool(self.watched) + 1 + len(self.parts))]
        wanted = [b"OK"] * (bool(self.watched) + 1) + [b"QUEUED"] * len(self.parts)
        return client.reply() if told == wanted else told


def _value(chance, counter):
    size = chance.random()
    length = 0 if size < 0.5 else chance.randrange(200) if size < 0.97 else chance.randrange(30000)
    return b"%d:" % counter + b"abcdefghij"[counter % 10:counter % 10 + 1] * length


def any_command(chance, tag, counter, libraries):
    """(words or a Transaction or a Script, reply, {key: Held after}, open expiry or None): what comes next on this tag."""
    way = chance.random()
    if way < 0.08:
        parts, changed = _several(chance, tag, counter)
        watched = chance.choice(tag.keys) if chance.random() < 0.3 else None
        return Transaction(parts, watched), [reply for _, reply, _ in parts], changed, None
    if way < 0.18:
        parts, changed = _several(chance, tag, counter)
        script = Script(chance, parts, tag.number, libraries.functions())
        return script, script.expected, changed, None
    kind = chance.choices(_KINDS, _WEIGHTS)[0]
    return kind(chance, tag, tag.unit.state, counter)


def _several(chance, tag, counter):
    """Commands to run as one: (words, reply, changes) of each, and what they change together."""
    state, changed, parts = dict(tag.unit.state), {}, []
    while len(parts) < 6 and (len(parts) < 2 or chance.random() < 0.7):
        words, reply, changes, opened = chance.choices(_KINDS, _WEIGHTS)[0](chance, tag, state, counter)
        if opened:
            continue  # One reply cannot tell when each of its commands ran.
        parts.append((words, reply, changes))
        changed.update(changes)
        state.update(changes)
        for key in [key for key, held in changes.items() if held is None]:
            del state[key]
    return parts, changed


def _set(chance, tag, state, counter):
    way = chance.random()
    # GET is for strings alone.
    key = tag.key(chance, state, bytes) if 0.8 <= way < 0.9 else chance.choice(tag.keys)
    value, old = _value(chance, counter), state.get(key)
    if way < 0.5:
        return (b"SET", key, value), b"OK", {key: Held(value)}, None
    if way < 0.6:
        expiry = OpenExpiry(chance.randrange(1, 50) * DAY_MS)
        return ((b"SET", key, value, b"PX", int(expiry.low - expiry.sent)), b"OK", {key: Held(value, expiry)}, expiry)
    if way < 0.7:
        at = int(now_ms()) + chance.randrange(1, 50) * DAY_MS
        return (b"SET", key, value, b"PXAT", at), b"OK", {key: Held(value, Expiry(at))}, None
    if way < 0.8:
        return (b"SET", key, value, b"KEEPTTL"), b"OK", {key: Held(value, old.expiry if old else None)}, None
    if way < 0.9:
        return ((b"SET", key, value, b"GET"), old.value if old else None, {key: Held(value)}, None)
    if way < 0.95:
        return (b"SET", key, value, b"NX"), None if old else b"OK", {} if old else {key: Held(value)}, None
    return (b"SET", key, value, b"XX"), b"OK" if old else None, {key: Held(value)} if old else {}, None


def _short_lived(chance, tag, _, counter):
    # Keys of their own: nobody can say what a command on them would find.
    key, value = tag.tag + b"short%d" % chance.randrange(3), _value(chance, counter)
    expiry = OpenExpiry(chance.randrange(1, 400))
    return (b"SET", key, value, b"PX", int(expiry.low - expiry.sent)), b"OK", {key: Held(value, expiry)}, expiry


def _count(chance, tag, state, _):
    old = state.get(tag.number)
    number = int(old.value) if old else 0
    words, number = chance.choice((((b"INCR", tag.number), number + 1), ((b"INCRBY", tag.number, 7), number + 7),
                                   ((b"DECR", tag.number), number - 1)))
    return words, number, {tag.number: Held(b"%d" % number, old.expiry if old else None)}, None


def _append(chance, tag, state, counter):
    key, suffix = tag.key(chance, state, bytes), b"+%d" % counter
    old = state.get(key)
    if old and len(old.value) > 40000:
        return _delete(chance, tag, state, counter)
    value = (old.value if old else b"") + suffix
    return (b"APPEND", key, suffix), len(value), {key: Held(value, old.expiry if old else None)}, None


def _set_range(chance, tag, state, counter):
    key, offset, part = tag.key(chance, state, bytes), chance.randrange(300), b"<%d>" % counter
    old = state.get(key)
    value = old.value if old else b""
    value = value[:offset].ljust(offset, b"\0") + part + value[offset + len(part):]
    return ((b"SETRANGE", key, offset, part), len(value), {key: Held(value, old.expiry if old else None)}, None)


def _delete(chance, tag, state, _):
    keys = chance.sample(tag.keys, chance.choice((1, 1, 3)))
    there = sum(key in state for key in keys)
    return (chance.choice((b"DEL", b"UNLINK")), *keys), there, {key: None for key in keys if key in state}, None


def _get_and_delete(chance, tag, state, _):
    key = tag.key(chance, state, bytes)
    old = state.get(key)
    return (b"GETDEL", key), old.value if old else None, {key: None} if old else {}, None


def _expire(chance, tag, state, _):
    key = chance.choice(tag.keys)
    old = state.get(key)
    if chance.random() < 0.5:
        at = int(now_ms()) + chance.randrange(1, 50) * DAY_MS
        words, expiry, opened = (b"PEXPIREAT", key, at), Expiry(at), None
    else:
        days = chance.randrange(1, 50)
        expiry = opened = OpenExpiry(days * DAY_MS)
        words = (b"EXPIRE", key, days * DAY_MS // 1000)
    if not old:
        return words, 0, {}, None
    return words, 1, {key: Held(old.value, expiry)}, opened


def _persist(chance, tag, state, _):
    key = chance.choice(tag.keys)
    old = state.get(key)
    if not old or old.expiry is None:
        return (b"PERSIST", key), 0, {}, None
    return (b"PERSIST", key), 1, {key: Held(old.value)}, None


def _rename(chance, tag, state, counter):
    there = [key for key in tag.keys if key in state]
    if not there:
        return _set(chance, tag, state, counter)
    source, target = chance.choice(there), chance.choice(tag.keys)
    if source == target:
        return (b"RENAME", source, target), b"OK", {}, None
    return (b"RENAME", source, target), b"OK", {source: None, target: state[source]}, None


def _copy(chance, tag, state, _):
    source, target = chance.sample(tag.keys, 2)
    old = state.get(source)
    return (b"COPY", source, target, b"REPLACE"), 1 if old else 0, {target: old} if old else {}, None


def _set_several(chance, tag, _, counter):
    keys = chance.sample(tag.keys, chance.randrange(2, 6))
    words, changes = [b"MSET"], {}
    for key in keys:
        value = _value(chance, counter)
        words += [key, value]
        changes[key] = Held(value)
    return tuple(words), b"OK", changes, None


def _set_fields(chance, tag, state, counter):
    key = tag.key(chance, state, dict)
    old = state.get(key)
    fields = {b"f%d" % chance.randrange(20): _value(chance, counter) for _ in range(chance.choice((1, 1, 3, 10)))}
    after = {**(old.value if old else {}), **fields}
    pairs = [word for pair in fields.items() for word in pair]
    expiry = old.expiry if old else None
    if chance.random() < 0.3:
        end = int(now_ms()) + chance.randrange(1, 50) * DAY_MS
        after.update({field: (value, end) for field, value in fields.items()})
        return (b"HSETEX", key, b"PXAT", end, b"FIELDS", len(fields), *pairs), 1, {key: Held(after, expiry)}, None
    return (b"HSET", key, *pairs), len(after) - (len(old.value) if old else 0), {key: Held(after, expiry)}, None


def _delete_fields(chance, tag, state, _):
    key = tag.key(chance, state, dict)
    old = state.get(key)
    fields = [b"f%d" % number for number in chance.sample(range(20), chance.choice((1, 3, 15)))]
    words = (b"HDEL", key, *fields)
    left = {field: value for field, value in old.value.items() if field not in fields} if old else {}
    gone = len(old.value) - len(left) if old else 0
    return words, gone, {key: Held(left, old.expiry) if left else None} if gone else {}, None


def _count_field(chance, tag, state, _):
    key = tag.key(chance, state, dict)
    old = state.get(key)
    number = int(old.value.get(b"number", 0)) + 7 if old else 7
    after = {**(old.value if old else {}), b"number": b"%d" % number}
    return (b"HINCRBY", key, b"number", 7), number, {key: Held(after, old.expiry if old else None)}, None


def _write_members(chance, tag, state, counter):
    key = tag.key(chance, state, frozenset)
    old = state.get(key)
    held, expiry = (old.value, old.expiry) if old else (frozenset(), None)
    # Numbers alone have a form of their own.
    members = [b"%d" % number if chance.random() < 0.9 else b"m%d" % number for number in
               chance.sample(range(60), chance.choice((1, 1, 4, 30)))]
    if chance.random() < 0.6:
        after = held | set(members)
        return ((b"SADD", key, *members), len(after) - len(held), {key: Held(after, expiry)} if after != held else {},
                None)
    after = held - set(members)
    return ((b"SREM", key, *members), len(held) - len(after),
            {key: Held(after, expiry) if after else None} if after != held else {}, None)


def _push(chance, tag, state, counter):
    key = tag.key(chance, state, tuple)
    old = state.get(key)
    held, expiry = (old.value, old.expiry) if old else ((), None)
    if len(held) > 400:
        return (b"LTRIM", key, 0, 9), b"OK", {key: Held(held[:10], expiry)}, None
    elements = tuple(_value(chance, counter) for _ in range(chance.choice((1, 1, 4, 30))))
    if chance.random() < 0.5:
        return (b"LPUSH", key, *elements), len(held + elements), {key: Held(elements[::-1] + held, expiry)}, None
    return (b"RPUSH", key, *elements), len(held + elements), {key: Held(held + elements, expiry)}, None


def _change_list(chance, tag, state, counter):
    key = tag.key(chance, state, tuple)
    old = state.get(key)
    if not old:
        return (b"RPOP", key), None, {}, None
    way, held, value = chance.random(), old.value, _value(chance, counter)
    at = chance.randrange(len(held))
    if way < 0.4:
        return (b"LSET", key, at, value), b"OK", {key: Held(held[:at] + (value,) + held[at + 1:], old.expiry)}, None
    if way < 0.6:
        at = held.index(held[at])
        return ((b"LINSERT", key, b"BEFORE", held[at], value), len(held) + 1,
                {key: Held(held[:at] + (value,) + held[at:], old.expiry)}, None)
    left = held[1:] if way < 0.8 else held[:-1]
    return ((b"LPOP" if way < 0.8 else b"RPOP", key), held[0 if way < 0.8 else -1],
            {key: Held(left, old.expiry) if left else None}, None)


def _write_scores(chance, tag, state, counter):
    key = tag.key(chance, state, Scores)
    old = state.get(key)
    held, expiry = (old.value, old.expiry) if old else (Scores(), None)
    members = [b"m%d" % number for number in chance.sample(range(60), chance.choice((1, 1, 4, 30)))]
    if chance.random() < 0.3:
        after = Scores({member: score for member, score in held.items() if member not in members})
        return ((b"ZREM", key, *members), len(held) - len(after),
                {key: Held(after, expiry) if after else None} if after != held else {}, None)
    if chance.random() < 0.3:
        score = held.get(members[0], 0.0) + 0.25
        return ((b"ZINCRBY", key, b"0.25", members[0]), b"%.17g" % score,
                {key: Held(Scores({**held, members[0]: score}), expiry)}, None)
    after = Scores({**held, **dict.fromkeys(members, float(counter))})
    words = [word for member in members for word in (b"%d" % counter, member)]
    return (b"ZADD", key, *words), len(after) - len(held), {key: Held(after, expiry)} if after != held else {}, None


_KINDS, _WEIGHTS = zip((_set, 30), (_short_lived, 2), (_count, 16), (_append, 12), (_set_range, 6), (_delete, 8),
                       (_get_and_delete, 2), (_expire, 6), (_persist, 2), (_rename, 4), (_copy, 3), (_set_several, 8),
                       (_set_fields, 16), (_delete_fields, 5), (_count_field, 6), (_write_members, 10), (_push, 10),
                       (_change_list, 8), (_write_scores, 12), (newer_types.write_bits, 6),
                       (newer_types.add_elements, 5), (newer_types.add_place, 3), (newer_types.write_stream, 16))
