"""The RQ application of job_queues.py: `rq_failover.py produce` or `work`."""

import sys

import rq

import sentinel_jobs

if sys.argv[1] == "work":
    # RQ chooses a socket timeout that outlasts its blocking pop.
    rq.Worker(["work"], connection=sentinel_jobs.connect(timeout=None)).work(logging_level="WARNING")
else:
    connection = sentinel_jobs.connect()
    sentinel_jobs.produce(
        lambda queue, job: rq.Queue(queue, connection=connection).enqueue(sentinel_jobs.perform, job, job_id=job))
