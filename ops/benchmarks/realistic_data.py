"""Synthetic data sets that follow common applications, for `ops/bench datasets` and for tests.

Each function yields the commands that build its data, then CHURN, then the commands that change it as its application
would. Sizes vary, mostly log-normally, so that no result depends on one size class of the allocator.
"""

import itertools
import random
from collections.abc import Callable, Iterator
from typing import Any

Command = tuple[Any, ...]
Commands = Iterator[Command]
CHURN: Command = ()
NOW = 1_790_000_000  # Unix time
DAY = 86400
AGENTS = ("Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 "
          "Safari/537.36",
          "Mozilla/5.0 (X11; Linux x86_64; rv:142.0) Gecko/20100101 Firefox/142.0", "ShopApp/5.12.1 (iPhone; iOS 18.6)")


class Source(random.Random):
    """Random ingredients."""

    def below(self, limit: int) -> int:
        return int(self.random() * limit)

    def size(self, median: float, sigma: float) -> int:
        return max(1, round(median * self.lognormvariate(0, sigma)))

    def user(self) -> int:
        return self.below(50_000_000)

    def token(self, length: int) -> str:
        return self.randbytes(length // 2 + 1).hex()[:length]

    def name(self) -> str:
        return "u" + self.token(5 + self.below(10))

    def uuid(self) -> str:
        text = self.token(32)
        return "-".join((text[:8], text[8:12], text[12:16], text[16:20], text[20:]))

    def address(self) -> str:
        return "%d.%d.%d.%d" % tuple(self.randbytes(4))


def flat(parts: Iterator[Command]) -> Iterator[Any]:
    return itertools.chain.from_iterable(parts)


def sessions(r: Source, count: int) -> Commands:
    """Hashes with a TTL. A third are replaced, and the others updated."""
    def login(key: str) -> Commands:
        yield ("HSET", key, "user_id", r.user(), "csrf", r.token(32), "ip", r.address(), "agent", r.choice(AGENTS),
               "created", NOW + r.below(DAY), "page", "/")
        yield "EXPIRE", key, DAY

    keys = ["session:" + r.token(32) for _ in range(count)]
    for key in keys:
        yield from login(key)
    yield CHURN
    for key in keys:
        if r.below(3):
            yield "HSET", key, "page", "/" + r.token(5 + r.below(40)), "last_seen", NOW + r.below(DAY)
        else:
            yield "DEL", key
            yield from login("session:" + r.token(32))


def pages(r: Source, count: int) -> Commands:
    """Cached responses with a TTL, which are overwritten with other sizes."""
    def store(number: int) -> Command:
        return "SET", "cache:/api/products/%d" % number, r.token(r.size(400, 1)), "EX", DAY

    yield from map(store, range(count))
    yield CHURN
    yield from (store(r.below(count)) for _ in range(count))


def carts(r: Source, count: int) -> Commands:
    """Small hashes of product IDs and quantities, with a TTL. Products come and go."""
    held = {"cart:%d" % r.user(): [r.below(2_000_000) for _ in range(r.size(4, 0.8))] for _ in range(count)}
    for key, products in held.items():
        yield "HSET", key, *flat((product, r.size(1, 0.6)) for product in products)
        yield "EXPIRE", key, 30 * DAY
    yield CHURN
    for key, products in held.items():
        yield ("HINCRBY", key, r.below(2_000_000), 1) if r.below(2) else ("HDEL", key, r.choice(products))


def profiles(r: Source, count: int) -> Commands:
    """Hashes of short texts and numbers, of which some change."""
    for user in range(count):
        yield ("HSET", "user:%d" % user, "name", r.name(), "email", r.name() + "@example.com", "country", "DE", "plan",
               r.choice(("free", "team", "enterprise")), "joined", NOW - r.below(999 * DAY), "logins", r.size(20, 1.5),
               "status", r.token(r.below(60)))
    yield CHURN
    for _ in range(count):
        yield "HSET", "user:%d" % r.below(count), "status", r.token(r.below(60)), "logins", r.size(30, 1.5)


def counters(r: Source, count: int) -> Commands:
    """Rate limits by address and hour, with a TTL. Half give way to those of the next hour."""
    def start(key: str) -> Command:
        return "SET", key, r.size(5, 1.5), "EX", 7200

    keys = ["rate:%s:%d" % (r.address(), NOW // 3600) for _ in range(count)]
    yield from map(start, keys)
    yield CHURN
    for key in keys:
        if r.below(2):
            yield "INCRBY", key, r.size(20, 1.5)
        else:
            yield "DEL", key
            yield start("rate:%s:%d" % (r.address(), NOW // 3600 + 1))


def leaderboards(r: Source, count: int) -> Commands:
    """Four large sorted sets of names. Scores arrive in strides, and then rise, most often for a few players."""
    names, scores = [r.name() for _ in range(count)], [player * 7919 % count for player in range(count)]

    def report(board: int, players: list[int]) -> Command:
        return "ZADD", "board:%d" % board, *flat((scores[player], names[player]) for player in players)

    for first, board in itertools.product(range(0, count, 80), range(4)):
        yield report(board, list(range(first + board, min(first + 80, count), 4)))
    yield CHURN
    for match in range(count // 20):
        players = [int(r.random() ** 2 * (count // 4)) * 4 + match % 4 for _ in range(20)]
        for player in players:
            scores[player] += r.size(500, 1.5)
        yield report(match % 4, players)


def timelines(r: Source, count: int) -> Commands:
    """Sorted sets of 64-bit post IDs by time in milliseconds. New posts displace the oldest."""
    clock = itertools.count(NOW * 1000, 37)

    def post(user: int, posts: int) -> Command:
        times = itertools.islice(clock, posts)
        return "ZADD", "timeline:%d" % user, *flat((time, time << 20 | r.below(1 << 20)) for time in times)

    sizes = [min(r.size(30, 1), 400) for _ in range(count)]
    yield from itertools.starmap(post, enumerate(sizes))
    yield CHURN
    for user, size in enumerate(sizes):
        yield post(user, 1 + r.below(size))
        yield "ZREMRANGEBYRANK", "timeline:%d" % user, 0, -size - 1


def followers(r: Source, count: int) -> Commands:
    """Sets of user IDs, mostly small and a few large. A fifth of the members are replaced."""
    held = {"followers:%d" % user: [r.user() for _ in range(r.size(20, 1.5))] for user in range(count)}
    for key, users in held.items():
        yield "SADD", key, *users
    yield CHURN
    for key, users in held.items():
        yield "SADD", key, *(r.user() for _ in users[::5])
        yield "SREM", key, *users[::5]


def visitors(r: Source, count: int) -> Commands:
    """Sets of the UUIDs that have seen a page. Half of them start again."""
    def visit(page: int) -> Command:
        return "SADD", "visitors:%d" % page, *(r.uuid() for _ in range(r.size(40, 1.5)))

    yield from map(visit, range(count))
    yield CHURN
    for page in r.sample(range(count), count // 2):
        yield "DEL", "visitors:%d" % page
        yield visit(page)


def jobs(r: Source, count: int) -> Commands:
    """Three lists of JSON jobs, which turn over once."""
    def push(queue: str) -> Command:
        return "LPUSH", queue, ('{"class":"DeliveryJob","queue":"%s","args":[%d,"%s"],"retry":true,"jid":"%s",'
                                '"created_at":%d}' % (queue, r.user(), r.token(r.size(100, 0.8)), r.token(24), NOW))

    queues = r.choices(("queue:default", "queue:mail", "queue:low"), (6, 3, 1), k=count)
    yield from map(push, queues)
    yield CHURN
    for queue in queues:
        yield push(queue)
        yield "RPOP", queue


def events(r: Source, count: int) -> Commands:
    """Eight capped streams of clicks, of which half turn over."""
    def add(number: int) -> Command:
        return ("XADD", "events:%d" % r.below(8), "MAXLEN", "~", count // 8, NOW * 1000 + number * 5 + r.below(5),
                "type", r.choice(("view", "click", "purchase")), "user", r.user(),
                "path", "/" + r.token(r.size(20, 0.5)), "duration", r.size(200, 1))

    yield from map(add, range(count))
    yield CHURN
    yield from map(add, range(count, count * 3 // 2))


def bitmaps(r: Source, count: int) -> Commands:
    """The active users of each day, for tenants of different sizes. Three new days displace the oldest of seven."""
    tenants = [r.size(100_000, 1.3) for _ in range(count)]

    def record(day: int) -> Commands:
        # More bits would take no more memory in any of the servers.
        for tenant, users in enumerate(tenants):
            for _ in range(10 + users // 10_000):
                yield "SETBIT", "active:%d:%d" % (tenant, day), r.below(users), 1

    for day in range(7):
        yield from record(day)
    yield CHURN
    for day in range(3):
        yield from (("DEL", "active:%d:%d" % (tenant, day)) for tenant in range(count))
        yield from record(7 + day)


# With the count at scale 1.
DATA_SETS: dict[str, tuple[Callable[[Source, int], Commands], int]] = {
    make.__name__: (make, count) for make, count in (
        (sessions, 60_000), (pages, 80_000), (carts, 160_000), (profiles, 120_000), (counters, 240_000),
        (leaderboards, 400_000), (timelines, 16_000), (followers, 24_000), (visitors, 4000), (jobs, 120_000),
        (events, 320_000), (bitmaps, 240))}


def phases(name: str, scale: float) -> tuple[Commands, Commands]:
    """The commands that build a data set, and those that churn it. Consume them in this order."""
    make, count = DATA_SETS[name]
    commands = make(Source(name), max(1, round(count * scale / 4)) * 4)
    return itertools.takewhile(lambda command: command != CHURN, commands), commands
