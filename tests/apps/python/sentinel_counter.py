"""redis-py in Sentinel mode: reads from a replica, then increments a counter until it is killed."""

import sys
import time

import redis.sentinel

sentinel = redis.sentinel.Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]], min_other_sentinels=2,
                                   sentinel_kwargs={"password": "secret"}, password="secret")
assert sentinel.slave_for("mymaster").info()["role"] == "slave"
primary = sentinel.master_for("mymaster")
while True:
    time.sleep(0.05)
    try:
        primary.incr("redis-py")
    except redis.RedisError as error:
        print("redis-py", repr(error), file=sys.stderr)
