"""redis-py or Django's cache with default settings; see test_one_address.py."""

import itertools
import sys
import time

import django
import redis
from django.conf import settings
from django.core.cache import caches

client = redis.Redis(decode_responses=True)


def plain(turn: int) -> None:
    values = {"py:%d:%d" % (turn, number): str(number) for number in range(20)}
    keys = list(values)
    assert client.mset(values) and client.mget(keys) == list(values.values())
    pipeline = client.pipeline()
    for key in keys:
        pipeline.incr(key)
    assert pipeline.execute() == list(range(1, 21))
    with client.lock("py:lock:%d" % turn):
        client.rpush("py:queue:%d" % turn, "job")
    assert client.blpop("py:queue:%d" % turn, 5) == ("py:queue:%d" % turn, "job")
    assert set(client.scan_iter("py:%d:*" % turn, 1000)) == set(keys) and client.delete(*keys) == 20


def cached(turn: int) -> None:
    cache = caches["default"]
    values = {"%d:%d" % (turn, number): number for number in range(20)}
    cache.set_many(values, 600)
    assert dict(cache.get_many(list(values))) == values
    assert cache.incr("%d:5" % turn) == 6 and not cache.add("%d:6" % turn, 0) and cache.ttl("%d:7" % turn) > 0
    assert cache.delete_pattern("%d:*" % turn, itersize=1000) == 20 and cache.get("%d:5" % turn) is None


settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://127.0.0.1/1"}})
django.setup()
for turn in itertools.count():
    try:
        (cached if sys.argv[1] == "django" else plain)(turn)
        print("ok", flush=True)
    except (redis.RedisError, AssertionError) as error:
        print("%r %r" % (error, error.__context__), flush=True)
    time.sleep(0.01)
