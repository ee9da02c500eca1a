"""The RQ application of url_queues.py: a worker for the queues in the arguments, or else the producer."""

import sys

import redis
import rq

import url_jobs

connection = redis.Redis.from_url(url_jobs.URL)
if queues := sys.argv[1:]:
    rq.Worker(queues, connection=connection).work(logging_level="WARNING")
else:
    url_jobs.produce(lambda queue, job: rq.Queue(queue, connection=connection).enqueue(url_jobs.perform, job))
