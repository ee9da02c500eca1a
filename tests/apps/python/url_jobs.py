"""What rq_url.py and celery_url.py share. url_queues.py describes their input and output."""

import os
import sys
from collections.abc import Callable

URL = os.environ["REDIS_URL"]


def perform(job: str) -> str:
    with open(os.environ["JOURNAL"], "a", encoding="ascii") as journal:
        print("ran", job, file=journal)
    return job


def produce(enqueue: Callable[[str, str], object]) -> None:
    for line in sys.stdin:
        try:
            enqueue(line.split("-")[0], line.strip())
            print("ok", flush=True)
        except Exception as error:
            print(type(error).__name__, repr(str(error)), flush=True)
