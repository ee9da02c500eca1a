"""redis-py as a writer; see ops/benchmarks/library_writers.py."""

import os
import sys
import time
from typing import Any

import redis.cluster
import redis.sentinel

_, mode, settings, *ports = sys.argv[1:]
tuned = settings == "tuned"
addresses = [("127.0.0.1", int(port)) for port in ports]


def connect() -> Any:
    options: dict[str, Any] = {"socket_timeout": 0.5} if tuned else {}
    if mode == "standalone":
        return redis.Redis(*addresses[0])
    if mode == "sentinel":
        return redis.sentinel.Sentinel(addresses, **options).master_for("mymaster")
    if tuned:
        options["cluster_error_retry_attempts"] = 1
    return redis.cluster.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*one) for one in addresses], **options)


client = None
while True:
    try:
        client = client or connect()
        print("written", client.incr("{b}%d" % os.getpid()), flush=True)
    except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
        print(repr(error), file=sys.stderr)
        if tuned and mode == "cluster":  # Version 4.3 cannot reload the slot map once its first address has failed.
            client = None
            addresses.append(addresses.pop(0))
    time.sleep(0.05)
