"""The keys and the seeded pipelines of test_slot_order.py."""

import itertools
import random

from support import harness
from support import slot_steps as steps
from support.migrations import tags_of
from support.slot_steps import HOUR_MS, Pair, Step, expect, transaction

PARTITION_SLOTS = 64  # consecutive slots of a storage shard that share a partition of the expiry index
PARTITION_KEYS = 1536  # Above this number of keys, a partition splits its buckets differently.
MOVING_SLOTS = (0, 31)  # two hot slots, and part of the crowded partition
MEMBERS = ["%064d" % number for number in range(1200)]
RING = [b"%d" % number for number in range(6)]


class Keys:
    """A few hot slots, a run of neighbouring slots, and scattered slots. `policy` is empty without eviction."""

    def __init__(self, cluster: bool, shards: int, clients: int, policy: str) -> None:
        self.cluster, self.policy = cluster, policy
        self.only_cache = policy.startswith("allkeys")  # No other key would be safe from eviction.
        self.value_size = 4000 if policy else 0
        border = PARTITION_SLOTS * shards
        self.hot = tags_of([0, 1, border, harness.SLOTS - 1])
        self.tags = sorted({*self.hot, *tags_of(range(border - 40, border + 24)),
                            *tags_of(range(7, harness.SLOTS, 257))})
        self.crowded = tags_of(range(0, border, shards))
        self.lasting = {tag: [tag + "cache:lasting%d" % number for number in range(64 if tag in self.crowded else 2)]
                        for tag in self.tags + self.crowded}
        self.twins = [self.pair(self.hot[client % len(self.hot)], "twin%d" % client) for client in range(clients)]
        self.awaited = self.hot[2] + "awaited"  # a list that gets an element only while a client is blocked on it

    def pair(self, tag: str, name: str) -> Pair:
        """Two keys in hot slots, which differ on a standalone node."""
        other = tag if self.cluster else self.hot[self.hot.index(tag) - 1]
        return tag + name + ":a", other + name + ":b"

    def create(self) -> list[Step]:
        """Fills the crowded partition almost to its threshold, so that the load crosses it."""
        crowd = [key for tag in self.crowded for key in self.lasting[tag][:PARTITION_KEYS // PARTITION_SLOTS]][20:]
        made = [steps.cache(key, "first", self.value_size, HOUR_MS + 10 * at) for at, key in enumerate(crowd)]
        if self.only_cache:
            return made
        for tag in self.tags:
            made += [steps.append(tag + "log", "first"), expect(1, "HSET", tag + "hash", "permanent", 1)]
        for tag in self.hot:
            growing, constant = self.pair(tag, "set")
            made += [steps.add_member(growing, "first"), Step(("SADD", constant, *MEMBERS)),
                     Step(("RPUSH", self.pair(tag, "ring")[0], *RING)),
                     Step(("SET", self.pair(tag, "renamed")[0], 1, *(() if self.policy else ("PX", HOUR_MS))))]
        return made + [steps.set_twins(twins, 1) for twins in self.twins]

    def read_all(self) -> list[Step]:
        reads = [steps.look_up("GET", key) for keys in self.lasting.values() for key in keys]
        if self.only_cache:
            return reads
        for tag in self.tags:
            reads += [steps.read_logs(tag + "log", whole=True), expect(0, "EXISTS", tag + "temp")]
        for tag in self.hot:
            reads += [steps.read_ring(self.pair(tag, "ring"), RING), expect(1, "EXISTS", *self.pair(tag, "renamed")),
                      steps.unite(tag + "union", *self.pair(tag, "set"), len(MEMBERS))]
        return reads + [steps.read_twins(twins) for twins in self.twins]


class Load:
    """Draws the pipelines of one client. With `migrating`, it keeps every script in one slot and does not publish."""

    def __init__(self, keys: Keys, seed: int, client: int, migrating: bool) -> None:
        self._keys, self._client, self._migrating = keys, client, migrating
        self._random = random.Random("%d/%d" % (seed, client))
        self._numbers = itertools.count(2)
        self._postponed: list[Step] = []

    def pipeline(self) -> list[Step]:
        """Some pipelines have only plain commands, because the node batches those differently."""
        kinds = {self._plain: 50, self._transaction: 12, self._declared_script: 10, self._computing_script: 2}
        if not self._keys.only_cache:
            kinds |= {self._watched: 6, self._pairs: 10, self._field: 6, self._slow: 2, self._census: 1}
        if self._random.random() < 0.3:
            kinds = {self._plain: 1}
        drawn = self._random.choices(list(kinds), list(kinds.values()), k=self._random.choice((1, 4, 16, 40)))
        made = self._postponed + [step for kind in drawn for step in kind(self._tag())]
        self._postponed = []
        if self._watched in kinds and self._random.random() < 0.3:  # A round trip before EXEC makes a conflict likely.
            made += self._watched(self._tag())
            self._postponed = [made.pop()]
        return made

    def _token(self) -> str:
        return "%d.%d" % (self._client, next(self._numbers))

    def _tag(self) -> str:
        return self._random.choice(self._random.choice((self._keys.hot, self._keys.tags)))

    def _beside(self, tag: str) -> str:
        return tag if self._keys.cluster else self._tag()

    def _cache(self, tag: str) -> Step:
        draw = self._random
        if draw.random() < 0.4:
            key, millis = tag + "cache:brief%d" % draw.randrange(3), draw.choice((2, 10, 50, 200))
        else:
            key = draw.choice(self._keys.lasting[tag][:2 if tag in self._keys.hot else None])
            millis = HOUR_MS + draw.randrange(20_000)
        if draw.random() < 0.6:
            return steps.cache(key, self._token(), self._keys.value_size, millis)
        return draw.choice((steps.look_up("GET", key), steps.look_up("GETEX", key, "PX", millis), steps.uncache(key)))

    def _command(self, tag: str) -> Step:
        keys, draw = self._keys, self._random
        chance = draw.random()
        if chance < 0.02 and not self._migrating:
            return steps.publish(self._token())
        if chance < 0.2 or keys.only_cache:
            return self._cache(tag)
        if chance < 0.35:
            return steps.length(tag + "log")
        if chance < 0.45:
            return steps.read_logs(tag + "log", self._beside(tag) + "log")
        if chance < 0.7 or tag not in keys.hot:
            return steps.append(tag + "log", self._token())
        if chance < 0.85:
            return draw.choice((steps.push(tag + "queue", self._token()), steps.pop(tag + "queue")))
        renamed, ring = (draw.sample(keys.pair(tag, name), 2) for name in ("renamed", "ring"))
        return draw.choice((Step(("RENAME", *renamed), keys=2), expect(1, "EXISTS", *renamed, keys=2),
                            Step(("LMOVE", *ring, "LEFT", "RIGHT"), keys=2)))

    def _body(self, tag: str) -> list[Step]:
        body = [self._command(self._beside(tag)) for _ in range(self._random.randint(1, 3))]
        if self._random.random() < 0.2:
            return [expect(1, "INCR", tag + "temp"), *body, expect(1, "DEL", tag + "temp")]
        return body

    def _plain(self, tag: str) -> list[Step]:
        chance = self._random.random()
        if chance < 0.04:
            return [expect(None, "LPOP", self._keys.awaited)]
        return [self._cache(self._random.choice(self._keys.crowded)) if chance < 0.25 else self._command(tag)]

    def _transaction(self, tag: str) -> list[Step]:
        return [transaction(*self._body(tag), *(self._declared_script(tag) if self._random.random() < 0.1 else ()))]

    def _watched(self, tag: str) -> list[Step]:
        return steps.watched(tag + "log", self._body(tag))

    def _declared_script(self, tag: str) -> list[Step]:
        return [steps.script(self._body(tag), self._random.choice(("all", "first")),
                             self._random.choice(("", "#!lua\n")))]

    def _computing_script(self, tag: str) -> list[Step]:
        return [steps.script(self._body(tag) + self._body(tag if self._migrating else self._tag()), "one")]

    def _pairs(self, tag: str) -> list[Step]:
        keys, draw = self._keys, self._random
        hot = draw.choice(keys.hot)
        return draw.choice(([steps.set_twins(keys.twins[self._client], next(self._numbers))],
                            [steps.read_twins(draw.choice(keys.twins))],
                            [steps.read_ring(keys.pair(hot, "ring"), RING)],
                            [steps.add_member(keys.pair(hot, "set")[0], self._token())],
                            steps.copy_log(tag + "log", (tag if keys.cluster else hot) + "copy%d" % self._client)))

    def _field(self, tag: str) -> list[Step]:
        field = self._random.choice("abc")
        if self._random.random() < 0.3:
            return [steps.look_up("HGET", tag + "hash", field)]
        return [steps.cache_field(tag + "hash", field, self._token(), self._random.choice((2, 20, 200)))]

    def _slow(self, tag: str) -> list[Step]:
        hot = self._random.choice(self._keys.hot)
        if self._random.random() < 0.3:
            return [steps.unite(hot + "union", *self._keys.pair(hot, "set"), len(MEMBERS))]
        return [steps.blocking_pop(hot + "queue", self._beside(hot) + "queue")]

    def _census(self, tag: str) -> list[Step]:
        """No other transaction is half done, and no other client changes the number of keys meanwhile."""
        return [transaction(expect([], "KEYS", "*temp"), Step(("DBSIZE",)), expect(1, "INCR", tag + "temp"),
                            steps.length(tag + "log"), Step(("DBSIZE",)), expect(1, "DEL", tag + "temp"),
                            holds=lambda replies: replies[4] == replies[1] + 1)]
