"""A rolling upgrade from the previous release, and a rollback to it, under load."""

import itertools
import os
import pathlib
import shlex

import pytest

import options as command_line
from ballast import tags_of
from benchmarks import servers
from driver import chaos, local_fleet
from faults import upgrades
from faults.fault import Fault
from fleet import Fleet
from needs import Need
from record import Run
from scene import Scene
from support.logins import SECRET
from targets.local_node import local
from trials import Trials

PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
pytestmark = [pytest.mark.upgrade,
              pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")]
# The options, the number of nodes, and what happens while the versions are mixed.
LAYOUTS = {"sharded": ([], 6, "a manual failover, a slot migration in each direction"),
           "unsharded": (["--unsharded"], 3, "a manual failover"),
           "witness": (["--witness"], 3, "a manual failover")}


def logging_starts(folder: pathlib.Path, name: str, binary: str) -> pathlib.Path:
    """A program that runs the binary, and appends `name` to the file `starts` in the node's directory."""
    program = folder / name
    program.write_text('#!/bin/sh\n[ "$1" = --version ] || echo %s >>starts\nexec %s "$@"\n'
                       % (name, shlex.quote(os.path.abspath(binary))))
    program.chmod(0o755)
    return program


@pytest.mark.parametrize("layout, write_commit", [
    *itertools.product(["sharded", "unsharded"], ["memory", "replica", "quorum"]), ("witness", "quorum")])
def test_an_upgrade_and_a_rollback_lose_no_write(layout: str, write_commit: str, tmp_path: pathlib.Path) -> None:
    options, nodes, mixed = LAYOUTS[layout]
    if write_commit != "memory":
        mixed += ", an automatic failover"
    current = servers.built_node()
    assert pathlib.Path(PREVIOUS).read_bytes() != pathlib.Path(current).read_bytes()
    said = chaos(tmp_path, "--only=rollback", "--short", "--strict", "--keep", "--rate=600", "--write-commit",
                 write_commit, "--upgrade-from", logging_starts(tmp_path, "old", PREVIOUS),
                 "--node", logging_starts(tmp_path, "new", current), *options)
    assert said.endswith("2 passed, 0 failed\n") and said.count("with mixed versions: " + mixed) == 3, said
    histories = [path.read_text().split() for path in tmp_path.glob("skein-chaos-*/node-*/starts")]
    versions = [[name for name, _ in itertools.groupby(one)] for one in histories]
    assert versions == nodes * [["old", "new", "old", "new"]]


def states(fleet: Fleet) -> set[tuple[str, str, str]]:
    """Whether each node has an AOF, governs its shard, and shares its state."""
    return {(node.info("persistence")["aof_enabled"], node.cluster_info()["cluster_quorum_state"],
             node.setting("cluster-shared-state")) for node in fleet.nodes}


def full_synchronizations(fleet: Fleet) -> int:
    return sum(node.log_text().count("full synchronization done") for node in fleet.nodes)


def there_and_back(scene: Scene) -> str:
    fleet, setup = scene.fleet, local(scene.fleet.nodes[0]).setup
    copied = full_synchronizations(fleet)
    assert bool(copied) == fleet.can(Need.REPLICAS)
    assert states(fleet) == {("0", "off", "no")}
    for binary, expected in ((setup.binary, ("1", "on", "no")), (setup.first_binary, ("0", "off", "no")),
                             (setup.binary, ("1", "on", "no"))):
        upgrades.change_version(scene, binary)
        assert states(fleet) == {expected}
        assert full_synchronizations(fleet) == copied
    return "upgraded, rolled back and upgraded again"


def run_with_defaults(folder: pathlib.Path, fault: Fault, *layout: str) -> None:
    words = ["--defaults", "--strict", "--loopback", "--rate=300", "--calm=0.3", "--upgrade-from", PREVIOUS, *layout]
    with local_fleet(folder, *words) as fleet:
        fleet.offer_clients(linearizable=False)
        fleet.survey()
        trials = Trials(fleet, command_line.parse(words), "upgrade:", Run(), thorough=False)
        trial = trials.run(fault, 1)
        assert not trial.findings, "\n".join(map(str, [*trial.findings, *trial.events]))
        assert trial.verdict and trial.verdict.acknowledged and not trial.verdict.lost


@pytest.mark.parametrize("layout", ["--replicas=1", "--replicas=0", "--unsharded", "--set=cluster-secret=" + SECRET],
                         ids=["replicas", "files-only", "unsharded", "secret"])
def test_default_settings_lose_no_write(layout: str, tmp_path: pathlib.Path) -> None:
    """Without replicas, only the files carry the data from one release to the other."""
    run_with_defaults(tmp_path, Fault("there-and-back", "upgrades", "", there_and_back, ()), layout)


def pause_a_replica_of_the_previous_release(scene: Scene) -> str:
    (primary, replica), fleet = scene.pair(), scene.fleet
    upgrades.roll(scene, fleet.others(replica), local(primary).setup.binary)
    fleet.promote(primary)
    fleet.await_well()
    assert states(fleet) == {("1", "starting", "no"), ("0", "off", "no")}
    with scene.frozen(replica):
        local(replica).await_frozen()
        assert primary.call("INCR", "{%s}alone" % tags_of(primary)[0]) == 1
    return scene.well()


def test_an_upgraded_primary_waits_for_no_replica_until_the_last_upgrade(tmp_path: pathlib.Path) -> None:
    """A primary that waited would do so for the node timeout, which is longer than the harness waits for a reply."""
    run_with_defaults(tmp_path, Fault("mixed", "upgrades", "", pause_a_replica_of_the_previous_release, ()))
