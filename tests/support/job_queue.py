"""The writes of a reliable job queue, as a load for imports."""

import random

from benchmarks import mixed_data
from benchmarks.mixed_data import FAR_FUTURE_MS
from support import harness

BACKLOG = 3000
WORKERS = ["working:%d" % n for n in range(3)]


def job(number: int) -> str:
    return "%d:%s" % (number, random.Random(number).randbytes(30).hex())


def prepare(node: harness.Node) -> None:
    """Creates keys that are large enough for the tool to repeat commands on them."""
    node.call("LPUSH", "queue", *map(job, range(BACKLOG)))
    node.call("LPUSH", "done", *map(job, range(-BACKLOG, 0)))
    with node.client() as client:
        client.pipeline([["XADD", "events", "*", "job", job(number)] for number in range(BACKLOG)])
    node.call("XGROUP", "CREATE", "events", "audit", "$")


class Load(mixed_data.Writer):
    """Adds, takes, retries and completes jobs until a write blocks. Redis 5 has all of its commands."""

    def __init__(self, node: harness.Node) -> None:
        super().__init__([node.port], 0, pause=0.005)

    def write(self, router: mixed_data.Router) -> None:
        worker = self.random.choice(WORKERS)
        router.call("LPUSH", "queue", job(BACKLOG + self.logged))
        self.logged += 1
        taken = router.call("BRPOPLPUSH", "queue", worker, 1)
        state = b"job:" + taken.partition(b":")[0]
        router.run([["HINCRBY", state, "tries", 1], ["EXPIRE", state, 3600], ["ZADD", "started", self.logged, taken],
                    ["PEXPIREAT", "done", FAR_FUTURE_MS + self.logged],
                    ["XADD", "events", "MAXLEN", "~", BACKLOG, "*", "job", taken],
                    ["XREADGROUP", "GROUP", "audit", worker, "STREAMS", "events", ">"],
                    ["RPOPLPUSH", worker, self.random.choice(["queue", "done"])]])

    def lost(self, node: harness.Node) -> set[str]:
        """The acknowledged jobs that are in no list."""
        with mixed_data.Router(node.port) as router:
            lists = router.run([["LRANGE", key, 0, -1] for key in ("queue", "done", *WORKERS)])
        return set(map(job, range(BACKLOG + self.logged))) - {each.decode() for jobs in lists for each in jobs}
