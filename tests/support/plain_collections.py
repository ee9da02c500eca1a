"""Sets, lists and sorted sets of the simple model (plain_store.py), and SORT over them.

A set is a frozenset, a list a tuple, a sorted set a Scores. None is ever changed: each write makes a new one.
"""

import math

import resp

SORTS_NUMBERS = "ERR One or more scores can't be converted into double"


class Scores(dict):
    """A sorted set: {member: score}."""

    def in_order(self):
        return sorted(self, key=lambda member: (self[member], member))


def scored(members, scores):
    """The reply with WITHSCORES, as `shape` gives it."""
    return [part for member in members for part in (member, scores[member])]


def flat(reply):
    """[member, score, ...], of a reply in RESP2 or RESP3."""
    parts = [part for entry in reply for part in (entry if isinstance(entry, list) else [entry])]
    return [float(part) if at % 2 else part for at, part in enumerate(parts)]


SETS = ("SMEMBERS", "SINTER", "SUNION", "SDIFF", "SPOP")
ONE_SCORE = ("ZSCORE", "ZINCRBY", "ZADD")


def shape(words, reply):
    """As plain_store.shape."""
    name = words[0].upper()
    if name in SETS and isinstance(reply, (list, set)):
        return set(reply)
    if name in ONE_SCORE and isinstance(reply, bytes) and reply != b"QUEUED":
        return float(reply)
    if name == "ZMSCORE" and isinstance(reply, list):
        return [None if score is None else float(score) for score in reply]
    if isinstance(reply, list) and (name in ("ZPOPMIN", "ZPOPMAX") or "WITHSCORES" in words):
        return flat(reply)
    return reply


def number_to_sort(element):
    text = element.split(b"\0")[0]
    try:
        return float(text) if text else 0.0
    except ValueError:
        raise resp.Error(SORTS_NUMBERS) from None


def between(elements, first, last):
    """What both indexes include, counted from the end where they are negative."""
    first, last = (index + len(elements) if index < 0 else index for index in (int(first), int(last)))
    return elements[max(0, first):max(0, last + 1)]


class Collections:
    """Part of a Store."""

    def _store(self, key, value):
        """What a command with a destination does: an empty result ends the key."""
        if value or key in self.values:
            self._write(key, value, -1)
        return len(value)

    # -- sets

    def _members(self, key):
        return self._held(key, frozenset) or frozenset()

    def _put_members(self, key, members):
        old = self._members(key)
        if members != old:
            self._write(key, members)
        return abs(len(members) - len(old))

    def _sadd(self, key, *members):
        return self._put_members(key, self._members(key) | set(members))

    def _srem(self, key, *members):
        return self._put_members(key, self._members(key) - set(members))

    def _sismember(self, key, member):
        return int(member in self._members(key))

    def _smismember(self, key, *members):
        held = self._members(key)
        return [int(member in held) for member in members]

    def _scard(self, key):
        return len(self._members(key))

    def _smembers(self, key):
        return set(self._members(key))

    def _spop(self, key, count):
        """Of all members: which ones would be open."""
        held = self._members(key)
        assert int(count) >= len(held)
        self._put_members(key, frozenset())
        return set(held)

    def _smove(self, source, target, member):
        if source not in self.values:
            return 0
        held, others = self._members(source), self._members(target)
        if member not in held:
            return 0
        if source != target:
            self._put_members(source, held - {member})
            self._put_members(target, others | {member})
        return 1

    def _sinter(self, *keys):
        return set.intersection(*[set(self._members(key)) for key in keys])

    def _sunion(self, *keys):
        return set.union(*[set(self._members(key)) for key in keys])

    def _sdiff(self, *keys):
        first, *others = [set(self._members(key)) for key in keys]
        return first.difference(*others)

    def _sinterstore(self, target, *keys):
        return self._store(target, frozenset(self._sinter(*keys)))

    def _sunionstore(self, target, *keys):
        return self._store(target, frozenset(self._sunion(*keys)))

    def _sdiffstore(self, target, *keys):
        return self._store(target, frozenset(self._sdiff(*keys)))

    # -- lists

    def _elements(self, key):
        return self._held(key, tuple) or ()

    def _lpush(self, key, *elements):
        self._write(key, elements[::-1] + self._elements(key))
        return len(self.values[key])

    def _rpush(self, key, *elements):
        self._write(key, self._elements(key) + elements)
        return len(self.values[key])

    def _lpushx(self, key, *elements):
        return self._lpush(key, *elements) if self._elements(key) else 0

    def _rpushx(self, key, *elements):
        return self._rpush(key, *elements) if self._elements(key) else 0

    def _pop(self, key, count, from_left):
        held = self._elements(key)
        if not held:
            return None
        taken = int(count[0]) if count else 1
        popped = (held if from_left else held[::-1])[:taken]
        if popped:
            self._write(key, held[taken:] if from_left else held[:max(0, len(held) - taken)])
        return list(popped) if count else popped[0]

    def _lpop(self, key, *count):
        return self._pop(key, count, True)

    def _rpop(self, key, *count):
        return self._pop(key, count, False)

    def _llen(self, key):
        return len(self._elements(key))

    def _lrange(self, key, first, last):
        return list(between(self._elements(key), first, last))

    def _at(self, held, index):
        """Where an index points, or None."""
        at = int(index) + (len(held) if int(index) < 0 else 0)
        return at if 0 <= at < len(held) else None

    def _lindex(self, key, index):
        held = self._elements(key)
        at = self._at(held, index)
        return None if at is None else held[at]

    def _lset(self, key, index, element):
        held = self._elements(key)
        if not held:
            raise resp.Error("ERR no such key")
        at = self._at(held, index)
        if at is None:
            raise resp.Error("ERR index out of range")
        self._write(key, held[:at] + (element,) + held[at + 1:])
        return b"OK"

    def _linsert(self, key, where, pivot, element):
        held = self._elements(key)
        if pivot not in held:
            return -1 if held else 0
        at = held.index(pivot) + (where == b"AFTER")
        self._write(key, held[:at] + (element,) + held[at:])
        return len(held) + 1

    def _lrem(self, key, count, element):
        held, count = self._elements(key), int(count)
        found = [at for at, one in enumerate(held) if one == element]
        gone = set(found[count:] if count < 0 else found[:count] if count else found)
        if gone:
            self._write(key, tuple(one for at, one in enumerate(held) if at not in gone))
        return len(gone)

    def _ltrim(self, key, first, last):
        if self._elements(key):
            self._write(key, between(self._elements(key), first, last))
        return b"OK"

    def _lpos(self, key, element, *options):
        found = [at for at, one in enumerate(self._elements(key)) if one == element]
        if b"RANK" in options:  # -1: from the end
            found.reverse()
        return found if b"COUNT" in options else found[0] if found else None

    def _lmove(self, source, target, from_side, to_side):
        if not self._elements(source):
            return None
        held = self._elements(source)
        self._elements(target)
        if source == target and len(held) == 1:
            self._write(source, held)
            return held[0]
        element = self._pop(source, (), from_side == b"LEFT")
        (self._lpush if to_side == b"LEFT" else self._rpush)(target, element)
        return element

    def _rpoplpush(self, source, target):
        return self._lmove(source, target, b"RIGHT", b"LEFT")

    # -- sorted sets

    def _scores(self, key):
        return self._held(key, Scores) or Scores()

    def _zadd(self, key, *words):
        at = next(i for i, word in enumerate(words) if word not in (b"NX", b"XX", b"GT", b"LT", b"CH", b"INCR"))
        options, pairs = words[:at], words[at:]
        new, added, changed, last = Scores(self._scores(key)), 0, 0, None
        for score, member in zip(map(float, pairs[::2]), pairs[1::2]):
            held = new.get(member)
            if b"XX" in options if held is None else b"NX" in options:
                continue
            if b"INCR" in options and held is not None:
                score += held
            if math.isnan(score):
                raise resp.Error("ERR resulting score is not a number (NaN)")
            if held is not None and (b"GT" in options and score <= held or b"LT" in options and score >= held):
                continue
            new[member] = last = score
            added += held is None
            changed += score != held
        if changed:
            self._write(key, new)
        return last if b"INCR" in options else changed if b"CH" in options else added

    def _zincrby(self, key, by, member):
        return self._zadd(key, b"INCR", by, member)

    def _keep_scores(self, key, gone):
        held = self._scores(key)
        left = Scores({member: score for member, score in held.items() if member not in gone})
        if len(left) < len(held):
            self._write(key, left)
        return len(held) - len(left)

    def _zrem(self, key, *members):
        return self._keep_scores(key, members)

    def _zscore(self, key, member):
        return self._scores(key).get(member)

    def _zmscore(self, key, *members):
        return list(map(self._scores(key).get, members))

    def _zcard(self, key):
        return len(self._scores(key))

    def _zrank(self, key, member):
        order = self._scores(key).in_order()
        return order.index(member) if member in order else None

    def _zrevrank(self, key, member):
        order = self._scores(key).in_order()[::-1]
        return order.index(member) if member in order else None

    def _by_score(self, key, low, high):
        """`low` and `high` as Redis writes them: (1 excludes."""
        def inside(score):
            return (score > float(low[1:]) if low[:1] == b"(" else score >= float(low)) and \
                (score < float(high[1:]) if high[:1] == b"(" else score <= float(high))
        held = self._scores(key)
        return [member for member in held.in_order() if inside(held[member])]

    def _zcount(self, key, low, high):
        return len(self._by_score(key, low, high))

    def _range(self, key, first, last, options):
        if b"BYSCORE" not in options:
            return between(self._scores(key).in_order()[::-1 if b"REV" in options else 1], first, last)
        if b"REV" in options:
            first, last = last, first
        found = self._by_score(key, first, last)[::-1 if b"REV" in options else 1]
        if b"LIMIT" not in options:
            return found
        offset, count = map(int, options[options.index(b"LIMIT") + 1:][:2])
        return found[offset:] if count < 0 else found[offset:offset + count]

    def _zrange(self, key, first, last, *options):
        found = self._range(key, first, last, options)
        return scored(found, self._scores(key)) if b"WITHSCORES" in options else found

    def _zrangestore(self, target, source, first, last, *options):
        held = self._scores(source)
        return self._store(target, Scores({member: held[member] for member in
                                           self._range(source, first, last, options)}))

    def _zremrangebyrank(self, key, first, last):
        return self._keep_scores(key, between(self._scores(key).in_order(), first, last))

    def _zremrangebyscore(self, key, low, high):
        return self._keep_scores(key, self._by_score(key, low, high))

    def _zpop(self, key, count, order):
        held = self._scores(key)
        taken = held.in_order()[::order][:int(count[0]) if count else 1]
        self._keep_scores(key, taken)
        return scored(taken, held)

    def _zpopmin(self, key, *count):
        return self._zpop(key, count, 1)

    def _zpopmax(self, key, *count):
        return self._zpop(key, count, -1)

    def _sources(self, keys):
        """Sets have scores of 1."""
        return [Scores.fromkeys(self.values[key], 1.0) if isinstance(self.values.get(key), frozenset)
                else self._scores(key) for key in keys]

    def _combined(self, words, joins):
        """Of two sorted sets: {member: score} where `joins` says so."""
        one, other = self._sources(words[1:3])
        scores = Scores()
        for member in one.keys() | other.keys():
            if joins(member in one, member in other):
                there = [held[member] for held in (one, other) if member in held]
                total = max(there) if b"MAX" in words else sum(there)
                scores[member] = 0.0 if math.isnan(total) else total
        return scores

    def _zunion(self, *words):
        found = self._combined(words, lambda one, other: True)
        return scored(found.in_order(), found) if b"WITHSCORES" in words else found.in_order()

    def _zunionstore(self, target, *words):
        return self._store(target, self._combined(words, lambda one, other: True))

    def _zinterstore(self, target, *words):
        return self._store(target, self._combined(words, lambda one, other: one and other))

    def _zdiffstore(self, target, *words):
        return self._store(target, self._combined(words[:3], lambda one, other: one and not other))

    # -- all of them

    def _sort(self, key, *options):
        held = self.values.get(key, ())
        if isinstance(held, (bytes, dict)) and not isinstance(held, Scores):
            raise resp.Error("WRONGTYPE Operation against a key holding the wrong kind of value")
        order = sorted(held, key=lambda element: (number_to_sort(element), element), reverse=b"DESC" in options)
        if b"LIMIT" in options:
            offset, count = map(int, options[options.index(b"LIMIT") + 1:][:2])
            order = order[offset:offset + count]
        return self._store(options[-1], tuple(order)) if b"STORE" in options else order
