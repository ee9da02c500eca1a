"""The Celery application of job_queues.py: `celery_failover.py produce` or `work`."""

import sys

import celery

import sentinel_jobs

app = celery.Celery(broker=";".join("sentinel://%s:%d/%d" % (host, port, sentinel_jobs.DATABASE)
                                    for host, port in sentinel_jobs.SENTINELS))
app.conf.broker_transport_options = {"master_name": "mymaster", "socket_timeout": sentinel_jobs.TIMEOUT,
                                     "sentinel_kwargs": sentinel_jobs.SENTINEL_OPTIONS}
perform = app.task(sentinel_jobs.perform, name="perform")

if sys.argv[1] == "work":
    app.worker_main(["worker", "--queues=work", "--concurrency=1", "--without-mingle", "--without-gossip"])
else:
    sentinel_jobs.produce(lambda queue, job: perform.apply_async([job], queue=queue, task_id=job))
