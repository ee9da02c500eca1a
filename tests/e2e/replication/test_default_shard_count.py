"""A primary without an AOF keeps its storage shards for its replicas, even if the default number has changed."""

from conftest import skein_only
from support import clusters, replicas
from support.persistence import MakeNode

pytestmark = skein_only


def test_a_primary_keeps_the_count_of_its_rdb_file(make_node: MakeNode) -> None:
    primary, replica = clusters.start(make_node(cluster_enabled="yes", appendonly="no", client_loops=3,
                                                storage_shards=0) for _ in range(2))
    clusters.form([primary, replica], "P0")
    primary.call("SET", "key", "value")
    replicas.caught_up(primary, replica)
    primary.call("SAVE")
    count = primary.info()["storage_shards"]
    replica.kill()
    primary.kill()
    primary.directives["client_loops"] = 1
    after = primary.start().info()
    assert (after["client_loops"], after["storage_shards"]) == ("1", count) and count != "1"
