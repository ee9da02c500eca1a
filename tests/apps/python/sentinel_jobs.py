"""What rq_failover.py and celery_failover.py share. job_queues.py describes their input and output."""

import json
import os
import sys
from collections.abc import Callable

import redis.sentinel

SENTINELS = [tuple(address) for address in json.loads(os.environ["SENTINELS"])]
SENTINEL_OPTIONS = {"socket_timeout": 1}
DATABASE = int(os.environ["DATABASE"])
TIMEOUT = float(os.environ["TIMEOUT"])


def connect(timeout: float | None = TIMEOUT) -> redis.Redis:
    sentinel = redis.sentinel.Sentinel(SENTINELS, sentinel_kwargs=SENTINEL_OPTIONS)
    return sentinel.master_for("mymaster", db=DATABASE, socket_timeout=timeout)


def perform(job: str) -> None:
    with open(os.environ["JOURNAL"], "a", buffering=1, encoding="ascii") as journal:
        print("ran", job, file=journal)
        connect().sadd("results", job)
        print("stored", job, file=journal)


def produce(enqueue: Callable[[str, str], object]) -> None:
    for line in sys.stdin:
        try:
            enqueue(line.split("-")[0], line.strip())
            print("ok", flush=True)
        except Exception as error:
            print(type(error).__name__, repr(str(error)), flush=True)
