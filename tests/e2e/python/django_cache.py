"""Django with its cache and its sessions in database 1 of the node at a port, by django-redis as it comes."""

import sys

import django
from django.conf import settings

settings.configure(USE_TZ=True, SESSION_ENGINE="django.contrib.sessions.backends.cache", CACHES={"default": {
    "BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://127.0.0.1:%s/1" % sys.argv[1]}})
django.setup()

from django.contrib.sessions.backends.cache import SessionStore  # noqa: E402
from django.core.cache import cache  # noqa: E402

assert cache.set("page", {"title": "Skein", "tags": [1, 2]}, 60) and cache.get("page")["tags"] == [1, 2]
assert not cache.add("page", "another") and cache.add("visits", 1)
assert cache.incr("visits") == 2 and cache.decr("visits", 3) == -1
cache.set_many({"a": 1, "b": "two"}, 100)
assert dict(cache.get_many(["a", "b", "none"])) == {"a": 1, "b": "two"}
assert cache.ttl("a") > 90 and cache.touch("a", 500) and cache.ttl("a") > 400
assert cache.persist("a") and cache.ttl("a") is None and cache.delete("a") and not cache.has_key("a")
assert cache.get_or_set("made", lambda: "once") == cache.get_or_set("made", lambda: "twice") == "once"
assert cache.incr_version("made") == 2 and cache.get("made", version=2) == "once" and cache.get("made") is None
assert sorted(cache.iter_keys("*i*")) == ["visits"] and cache.delete_many(["visits", "none"]) == 1
assert cache.delete_pattern("*") == 2
cache.clear()

session = SessionStore()
session["basket"] = ["article 1"]
session.save()
assert SessionStore(session.session_key)["basket"] == ["article 1"]
print("all is as Django has it")
