"""Skein's replies to the scenarios of tests/compat: compared with recordings, and with running peers."""

import os
import pathlib
import random
import sys

import pytest

from conftest import skein_only
from support import harness
from toolchain import architectures

sys.path.append(str(harness.ROOT / "tests" / "compat"))
import known  # noqa: E402
import random_commands  # noqa: E402
import scenarios  # noqa: E402
from transcript import Session, Transcript  # noqa: E402

pytestmark = skein_only

Recorded = dict[str, scenarios.Expected]


@pytest.fixture(scope="module")
def recorded() -> Recorded:
    return scenarios.recorded()


def differences(name: str, folder: pathlib.Path, expected: scenarios.Expected, seed: int = scenarios.RECORDED_SEED,
                count: int = scenarios.RECORDED_COUNT) -> list[scenarios.Difference]:
    with scenarios.server_for(name, harness.BINARY, folder / name) as node:
        return list(scenarios.differences(scenarios.play(name, node, seed, count), expected))


def assert_all_known(found: list[scenarios.Difference], how_to_repeat: str) -> None:
    if new := [str(one) for one in found if not one.known]:
        pytest.fail("\n".join(["%d differences; %s" % (len(new), how_to_repeat), *new[:10]]), pytrace=False)


@pytest.mark.core
@pytest.mark.parametrize("name", scenarios.SCENARIOS)
def test_replies_are_those_recorded(name: str, recorded: Recorded, tmp_path: pathlib.Path) -> None:
    if name.startswith("floats") and architectures.of_program(pathlib.Path(harness.BINARY)).name != "amd64":
        pytest.skip("recorded with the long double of x86-64")
    assert_all_known(differences(name, tmp_path, recorded[name]), "see tests/compat/README.md")


@pytest.mark.parametrize("name", scenarios.SCENARIOS)
@pytest.mark.extras
def test_replies_are_those_of_running_peers(name: str, tmp_path: pathlib.Path) -> None:
    seed = int(os.environ.get("SKEIN_SEED", random.randrange(1 << 30)))
    expected = scenarios.ask_peers(name, tmp_path, seed, scenarios.RECORDED_COUNT)
    assert_all_known(differences(name, tmp_path, expected, seed),
                     "tests/compat/compare.py --only %s --seed %d" % (name, seed))


@pytest.mark.slow
def test_every_known_difference_still_exists(recorded: Recorded, tmp_path: pathlib.Path) -> None:
    seen = {one.known for name in scenarios.SCENARIOS for one in differences(name, tmp_path, recorded[name])}
    assert [one.reason for one in known.ALL if one not in seen] == []


def test_a_reply_of_neither_peer_is_a_difference() -> None:
    ours = Transcript({"0": "GET a", "1": "GET b", "2": "GET c"}, {"0": "redis", "1": "valkey", "2": "neither"})
    redis, valkey = ({**dict.fromkeys("012", name), "get: arity": "2"} for name in ("redis", "valkey"))
    found = list(scenarios.differences(ours, scenarios.Expected(ours.digest(), redis, valkey)))
    assert [(one.question, one.skein, one.known) for one in found] == [
        ("GET c", "neither", None), ("get: arity", None, None)]
    with pytest.raises(ValueError, match="--record"):
        list(scenarios.differences(ours, scenarios.Expected("of other commands", redis, valkey)))


@pytest.mark.parametrize("name", ["commands-resp2", "cluster-resp2", "floats"])
def test_the_data_of_random_commands_survives_a_kill(name: str, tmp_path: pathlib.Path) -> None:
    def contents() -> dict[tuple[int, bytes], bytes]:
        found = {}
        with node.client() as client:
            session = Session(node, client)
            for database in (0,) if scenarios.SCENARIOS[name].cluster else random_commands.DATABASES:
                client.call("SELECT", database)
                found.update({(database, key): session.contents(key) for key in session.keys()})
        return found

    with scenarios.server_for(name, harness.BINARY, tmp_path) as node:
        scenarios.play(name, node, scenarios.RECORDED_SEED, scenarios.RECORDED_COUNT)
        before = contents()
        assert len(before) > 10
        node.kill()
        node.start()
        if scenarios.SCENARIOS[name].cluster:
            node.await_state("ok")
        assert contents() == before
