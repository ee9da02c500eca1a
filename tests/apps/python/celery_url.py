"""The Celery application of url_queues.py: a worker for the queues in the arguments, or else the producer."""

import sys

import celery

import url_jobs

app = celery.Celery(broker=url_jobs.URL, backend=url_jobs.URL)
perform = app.task(url_jobs.perform, name="perform")

if queues := sys.argv[1:]:
    app.worker_main(["worker", "--queues=" + ",".join(queues), "--concurrency=1"])
else:
    url_jobs.produce(lambda queue, job: perform.apply_async([job], queue=queue))
