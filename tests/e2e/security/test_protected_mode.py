"""Nodes on different machines need a password. They say so, and the configurations in the manual have one."""

import contextlib
import pathlib
import re
import subprocess
from collections.abc import Iterator

import pytest

import resp
from benchmarks import private_network
from conftest import skein_only
from support import clusters, harness, migrations
from support.waits import await_that

pytestmark = skein_only
RECIPES = {"%s-%d" % (page.stem, number): recipe for page in sorted((harness.ROOT / "docs").glob("*.md"))
           for number, recipe in enumerate(re.findall(r"(?s)```conf\n(.*?)```", page.read_text(encoding="utf-8")))
           if "cluster-seeds 10.0.0.1:" in recipe and "tls-" not in recipe}


@contextlib.contextmanager
def distant_nodes(folder: str, roles: str, shared: str) -> Iterator[list[harness.Node]]:
    """Yields nodes that reach each other from an address that is not a loopback address."""
    with private_network.link(0, 0), contextlib.ExitStack() as stack:
        yield clusters.form([
            stack.enter_context(harness.Node(
                "%s/%d" % (folder, index), bind=["127.0.0.1", private_network.NEAR], protected_mode="yes",
                cluster_announce_ip=private_network.FAR, cluster_secret="0123456789abcdef" * 2,
                cluster_shared_state=shared))
            for index in range(len(roles))], roles)


def replicate_from_afar(folder: str, shared: str) -> None:
    with distant_nodes(folder, "PS", shared) as (primary, replica):
        replica.call("CLUSTER", "REPLICATE", primary.node_id())
        await_that(lambda: "protected mode" in replica.info("replication").get("flow0_error", ""),
                   lambda: str(replica.info("replication")))
        if shared == "no":
            replica.call("CONFIG", "SET", "masterauth", "secret")
        primary.call("CONFIG", "SET", "requirepass", "secret")
        await_that(lambda: is_linked(replica, "secret"), replica.log_text)


def is_linked(replica: harness.Node, password: str, host: str = "127.0.0.1") -> bool:
    with resp.Client(replica.port, host) as client:
        info = client.pipeline([["AUTH", password], ["INFO", "replication"]])[1]
    return isinstance(info, bytes) and b"master_link_status:up" in info


def migrate_from_afar(folder: str, shared: str) -> str:
    with distant_nodes(folder, "PP", shared) as (source, target):
        migrations.begin(source, target, 0, 0)
        return str(migrations.ended(source)["message"])


def follow_recipe(folder: str, recipe: str) -> None:
    directives = {name.replace("-", "_"): " ".join(values) if len(values) == 1 else values
                  for name, *values in map(str.split, recipe.splitlines()) if name != "#"}
    primaries, replicas = int(str(directives["cluster_primaries"])), int(str(directives["cluster_replicas"]))
    for host in (1, 2, 3):
        subprocess.run(["ip", "addr", "add", "10.0.0.%d/32" % host, "dev", "lo"], check=True)
    with contextlib.ExitStack() as stack:
        nodes = []
        for index in range(primaries * (1 + replicas)):
            own = {name: harness.free_port() for name in ("proxy_port", "sentinel_port") if name in directives}
            node = harness.Node("%s/%d" % (folder, index), port=6379 + index // 3, protected_mode="yes",
                                bind=["10.0.0.%d" % (1 + index % 3)], **{**directives, **own})
            stack.callback(node.kill)
            nodes.append(node.launch())
        password = str(directives.get("requirepass"))
        await_that(lambda: sum(is_linked(node, password, "10.0.0.%d" % (1 + index % 3))
                               for index, node in enumerate(nodes)) == primaries * replicas, nodes[0].log_text)


@pytest.mark.slow
@pytest.mark.parametrize("name", RECIPES)
def test_a_configuration_of_the_manual_replicates_between_machines(tmp_path: pathlib.Path, name: str) -> None:
    with private_network.started(follow_recipe, str(tmp_path), RECIPES[name]) as result:
        result()


@pytest.mark.parametrize("shared", ["no", "yes"])
def test_a_replica_names_protected_mode(tmp_path: pathlib.Path, shared: str) -> None:
    with private_network.started(replicate_from_afar, str(tmp_path), shared) as result:
        result()


@pytest.mark.parametrize("shared", ["no", "yes"])
def test_a_migration_names_protected_mode(tmp_path: pathlib.Path, shared: str) -> None:
    with private_network.started(migrate_from_afar, str(tmp_path), shared) as result:
        assert "protected mode" in result()
