"""The scenarios, and how a server's transcript of one is made and compared."""

import dataclasses
import json
import lzma
import pathlib
import random
import shlex
from typing import Any, Callable, Iterator, Mapping

import command_table
import known
import launcher
import peers
import random_access
import random_bits
import random_commands
import script_cases
from transcript import Session, Transcript

RECORDING = pathlib.Path(__file__).with_name("recorded.json.xz")
RECORDED_SEED, RECORDED_COUNT = 1, 6000
Replies = Mapping[str, str]


@dataclasses.dataclass(frozen=True)
class Scenario:
    run: Callable[[Session, random.Random, int], None]
    protocol: int
    cluster: bool = False
    storage_shards: int = 1  # of Skein
    on_valkey: bool = True


def _fixed(run: Callable[[Session], None], protocol: int) -> Scenario:
    # The debugger of Valkey 9.1 sends malformed replies.
    return Scenario(lambda session, chance, count: run(session), protocol, on_valkey=run is not script_cases.debugger)


def _listed(name: str, cluster: bool) -> Scenario:
    """The commands of a file, one per line, quoted as in a shell."""
    def run(session: Session, chance: random.Random, count: int) -> None:
        for line in pathlib.Path(__file__).with_name(name).read_text(encoding="ascii").splitlines():
            session.call(*shlex.split(line))
    return Scenario(run, 2, cluster)


SCENARIOS = {
    "commands-resp2": Scenario(random_commands.commands, 2),
    "commands-resp3": Scenario(random_commands.commands, 3),
    "cluster-resp2": Scenario(random_commands.commands, 2, cluster=True, storage_shards=4),
    "cluster-resp3": Scenario(random_commands.commands, 3, cluster=True),
    "floats": Scenario(random_commands.floats, 2),
    "floats-cluster-resp3": Scenario(random_commands.floats, 3, cluster=True),
    "scripts-resp2": Scenario(random_commands.scripts, 2),
    "scripts-resp3": Scenario(random_commands.scripts, 3),
    **{"%s-resp%d" % (run.__name__, protocol): Scenario(run, protocol, cluster=protocol == 3)
       for run in (random_bits.bitmaps, random_bits.hyperloglogs, random_bits.positions) for protocol in (2, 3)},
    "groups-resp2": Scenario(random_commands.groups, 2),
    "groups-resp3": Scenario(random_commands.groups, 3),
    "groups-of-redis": Scenario(random_commands.redis_groups, 2, on_valkey=False),
    "acl-resp2": Scenario(random_access.permissions, 2),
    "acl-resp3": Scenario(random_access.permissions, 3),
    "acl-databases": Scenario(random_access.database_permissions, 2),
    "invalidations": Scenario(random_access.invalidations, 3),
    "new-keys": Scenario(random_access.new_keys, 3),
    "edge-cases": _listed("edge_cases.txt", cluster=False),
    "cluster-edge-cases": _listed("cluster_edge_cases.txt", cluster=True),
    "command-table": _fixed(command_table.table, 3),
    **{"%s-resp%d" % (run.__name__.replace("_", "-"), protocol): _fixed(run, protocol)
       for run in (script_cases.lua, script_cases.script_commands, script_cases.flags, script_cases.function_commands,
                   script_cases.debugger, script_cases.monitor) for protocol in (2, 3)},
}


def server_for(name: str, binary: str, folder: pathlib.Path) -> launcher.Server:
    scenario = SCENARIOS[name]
    directives: dict[str, Any] = {"cluster_enabled": "yes" if scenario.cluster else "no"}
    if not launcher.is_peer(binary):
        directives.update(appendonly="yes", storage_shards=scenario.storage_shards)
    server = launcher.Server(binary, folder, **directives)
    if not launcher.is_peer(binary):
        server.directives.setdefault("client_loops", scenario.protocol - 1)
    return server


def play(name: str, server: launcher.Server, seed: int, count: int) -> Transcript:
    """Runs a scenario on a new server from server_for()."""
    scenario = SCENARIOS[name]
    if scenario.cluster:
        server.take_all_slots()
    with server.client(3 * launcher.REPLY_TIMEOUT) as client:
        client.call("HELLO", scenario.protocol)
        session = Session(server, client)
        scenario.run(session, random.Random("%s %d" % (name, seed)), count)
        return session.transcript


@dataclasses.dataclass(frozen=True)
class Expected:
    """The peers' replies to a scenario."""

    digest: str
    redis: Replies
    valkey: Replies


def ask_peers(name: str, folder: pathlib.Path, seed: int, count: int) -> Expected:
    transcripts = []
    for binary in [peers.redis(), peers.valkey()] if SCENARIOS[name].on_valkey else [peers.redis()]:
        with server_for(name, binary, folder / pathlib.Path(binary).name) as server:
            transcripts.append(play(name, server, seed, count))
    return Expected(transcripts[0].digest(), transcripts[0].replies, transcripts[-1].replies)


def save(expected: Mapping[str, Expected]) -> None:
    rows = {name: dataclasses.asdict(one) for name, one in expected.items()}
    RECORDING.write_bytes(lzma.compress(json.dumps(rows, indent=0).encode()))


def recorded() -> dict[str, Expected]:
    return {name: Expected(**row) for name, row in json.loads(lzma.decompress(RECORDING.read_bytes())).items()}


@dataclasses.dataclass(frozen=True)
class Difference:
    """A reply is None if the server has no such command, option or flag."""

    question: str
    skein: str | None
    redis: str | None
    valkey: str | None

    @property
    def known(self) -> known.Known | None:
        return known.find(self.question, self.skein, self.redis)

    def __str__(self) -> str:
        return "%.1500s\n    skein  %.1500s\n    redis  %.1500s\n    valkey %.1500s" % (
            self.question, self.skein, self.redis, "the same" if self.valkey == self.redis else self.valkey)


def differences(ours: Transcript, expected: Expected) -> Iterator[Difference]:
    """The replies that equal neither that of Redis nor that of Valkey."""
    if ours.digest() != expected.digest:
        raise ValueError("the scenario has changed since it was recorded: run tests/compat/compare.py --record")
    for key in {**ours.replies, **expected.redis}:
        reply, redis, valkey = (replies.get(key) for replies in (ours.replies, expected.redis, expected.valkey))
        if reply not in (redis, valkey):
            yield Difference(ours.questions.get(key, key), reply, redis, valkey)
