"""Clients as they are, with what is theirs by default: hashes, pipelines and transactions, at a single node and at a
cluster; Django's cache, PHP's sessions."""

import json

import pytest
import redis
from redis.cluster import ClusterNode, RedisCluster

from support import harness

CLIENTS = harness.ROOT / "tests" / "e2e"
WRONG_TYPE = "Operation against a key holding the wrong kind of value"


@pytest.fixture
def alone(make_node):
    """A node without a cluster."""
    return make_node(cluster_enabled="no", client_loops=2).start()


def tell_a_story(client, other, owner):
    """`owner`: where a cluster's client sends transactions to; it has none of its own."""
    assert client.hset("{python}h", mapping={"name": "Ada", "born": 1815}) == 2
    with client.pipeline() as pipeline:
        for index in range(1000):
            pipeline.hset("hashes:%d" % (index % 50), "field %d" % index, index)
            pipeline.hget("hashes:%d" % (index % 50), "field %d" % index)
        assert pipeline.execute() == [reply for index in range(1000) for reply in (1, b"%d" % index)]
    assert len(dict(client.hscan_iter("hashes:7", match="field *", count=3))) == 20
    assert client.hincrbyfloat("{python}h", "height", 1.25) == 1.25

    with owner.pipeline() as transaction:
        transaction.set("{python}a", "text").hincrby("{python}h", "born", 1).hmget("{python}h", "name", "born")
        assert transaction.execute() == [True, 1816, [b"Ada", b"1816"]]
        # One that fails among others that do not: the others are done.
        told = transaction.hset("{python}a", "f", 1).append("{python}a", "!").execute(raise_on_error=False)
        assert "wrong kind of value" in str(told[0]) and told[1] == 5
        transaction.set("{python}a", "never").execute_command("NOSUCH")
        with pytest.raises(redis.ResponseError, match="unknown command"):
            transaction.execute()
        transaction.watch("{python}h")
        born = int(transaction.hget("{python}h", "born"))
        other.hset("{python}h", "name", "Grace")
        transaction.multi()
        transaction.hset("{python}h", "born", born + 1)
        with pytest.raises(redis.WatchError):
            transaction.execute()
    assert client.get("{python}a") == b"text!"
    assert client.hgetall("{python}h") == {b"name": b"Grace", b"born": b"1816", b"height": b"1.25"}


def test_python_redis(alone):
    client = redis.Redis(port=alone.port)
    tell_a_story(client, redis.Redis(port=alone.port), client)
    with client.pipeline(transaction=False) as pipeline:
        assert pipeline.hlen("{python}h").exists("{python}a", "none").execute() == [3, 1]


@pytest.mark.slow
def test_python_redis_with_a_cluster(cluster):
    client, other = (RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", node.port) for node in cluster])
                     for _ in range(2))
    tell_a_story(client, other, client.get_redis_connection(client.get_node_from_key("{python}a")))
    for one in (client, other):
        one.disconnect_connection_pools()


@pytest.mark.slow
@pytest.mark.parametrize("name", ("ioredis", "glide"))
def test_javascript(alone, cluster, name):
    script = CLIENTS / "js" / (name + "_transactions.js")
    done = harness.run(["node", script, alone.port, *(node.port for node in cluster)])
    told = json.loads(done.stdout.splitlines()[-1])
    assert told["single"] == told["cluster"]
    story = told["cluster"]
    assert (story["piped"], story["scanned"]) == (2000, 1000)
    if name == "ioredis":
        assert story["transaction"] == [[None, "OK"], [None, 1816], [None, {"name": "Ada", "born": "1816"}]]
        assert story["refused"].startswith("EXECABORT")
        assert story["left"] == ["text!", {"name": "Grace", "born": "1816"}]
    else:
        assert story["transaction"] == ["OK", 1816, [{"key": "name", "value": "Ada"}, {"key": "born", "value": "1816"}]]
        assert "unknown command 'nosuch'" in story["refused"]
        assert story["left"] == ["text!", [{"field": "name", "value": "Grace"}, {"field": "born", "value": "1816"}]]
    assert WRONG_TYPE in story["mixed"][0] and story["mixed"][1] == 5
    assert story["watched"] is None


@pytest.mark.extras
def test_django_keeps_its_cache_and_sessions(alone):
    done = harness.run(["/usr/bin/python3", CLIENTS / "python" / "django_cache.py", alone.port])
    assert done.stdout.splitlines()[-1] == "all is as Django has it"
    assert alone.info("keyspace")["db1"].startswith("keys=1,")


@pytest.mark.parametrize("clustered", (False, True))
@pytest.mark.extras
def test_php_keeps_its_sessions(alone, cluster, clustered):
    place = "&".join("seed[]=127.0.0.1:%d" % node.port for node in cluster) if clustered else \
        "tcp://127.0.0.1:%d" % alone.port

    def visit(*words):
        done = harness.run(["php", "-d", "session.use_cookies=0", "-d", 'session.save_path="%s"' % place, "-d",
                            "session.save_handler=" + ("rediscluster" if clustered else "redis"),
                            CLIENTS / "php" / "session.php", *words])
        return json.loads(done.stdout)

    assert visit("ada") == {"visits": 1, "basket": ["article 1"]}
    assert visit("ada")["basket"] == ["article 1", "article 2"]
    assert visit("grace")["visits"] == 1
    assert visit("ada", "end")["visits"] == 3
    assert visit("ada")["visits"] == 1
    key = "PHPREDIS_CLUSTER_SESSION:ada" if clustered else "PHPREDIS_SESSION:ada"
    node = harness.owner(cluster, key) if clustered else alone
    assert 0 < node.call("TTL", key) <= 1440
