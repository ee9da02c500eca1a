"""The verdict on a recovery, and how the harness reads advice."""

import pathlib

import pytest

import advice
from judge import survival
from judge.history import Finding, Verdict
from judge.promise import Gone
from node import Node

ENTRIES = {"common": survival.Entry(b"1", common=True), "late": survival.Entry(b"2")}
NODE, LOST = Node("a", ("127.0.0.2", 7000)), Node("b", ("127.0.0.3", 7000))
LOST.id = "b" * 40
AT_NODE = "redis-cli -h 127.0.0.2 -p 7001 "


@pytest.mark.parametrize("common, late, in_quorum_mode, otherwise", [
    (b"1", b"2", [], []),
    (b"1", None, ["lost"], []),
    (None, b"2", ["common key lost"], ["common key lost"]),
    (None, None, ["common key lost", "lost"], ["common key lost"]),
    (b"1", b"3", ["unknown value"], ["unknown value"])])
def test_which_keys_must_survive(common: bytes | None, late: bytes | None, in_quorum_mode: list[str],
                                 otherwise: list[str]) -> None:
    verdict = Verdict()
    survival.judge(ENTRIES, {"common": common, "late": late}, verdict)
    assert (verdict.acknowledged, verdict.lost) == (2, [common, late].count(None))
    assert [one.kind for one in survival.unexplained(verdict, Gone.NOTHING)] == in_quorum_mode
    assert [one.kind for one in survival.unexplained(verdict, Gone.UNCOMMON)] == otherwise


@pytest.mark.parametrize("replicated, gone, kinds", [
    (True, Gone.UNREPLICATED, ["lost though replicated"]), (False, Gone.UNREPLICATED, []), (True, Gone.UNCOMMON, [])])
def test_a_confirmed_key_must_survive_while_the_replicas_run(replicated: bool, gone: Gone, kinds: list[str]) -> None:
    verdict = Verdict()
    survival.judge({"key": survival.Entry(b"1", replicated=replicated)}, {"key": None}, verdict)
    assert [one.kind for one in survival.unexplained(verdict, gone)] == kinds


@pytest.mark.parametrize("kind", ["partial transaction", "duplicate write", "refused write applied", "out of order"])
def test_a_recovery_excuses_only_losses(kind: str) -> None:
    assert survival.unexplained(Verdict(findings=[Finding(kind, "key", "")]), Gone.UNCOMMON)


@pytest.mark.parametrize("severity, commands, followed", [
    ("problem", [AT_NODE + "CLUSTER FAILOVER TAKEOVER", AT_NODE + "SAVE"], ["CLUSTER FAILOVER TAKEOVER", "SAVE"]),
    ("problem", [], []),
    ("problem", [AT_NODE + "CLUSTER EVENTS"], []),
    ("problem", [AT_NODE + "CLUSTER MEET NEW_HOST NEW_PORT", AT_NODE + "SAVE"], []),
    ("problem", ["redis-cli -h 127.0.0.9 -p 7001 CLUSTER RESET"], []),
    ("risk", [AT_NODE + "CLUSTER FORGET " + "c" * 40], []),
    ("risk", [AT_NODE + "CLUSTER FORGET " + LOST.id], ["CLUSTER FORGET " + LOST.id])])
def test_which_commands_of_the_doctor_are_run(severity: str, commands: list[str], followed: list[str]) -> None:
    finding = [b"severity", severity.encode(), b"code", b"c", b"text", b"t", b"fix", b"f", b"may-lose", b"ALL KEYS",
               b"commands", [line.encode() for line in commands]]
    assert [command for remedy in advice.remedies([finding], [NODE], [LOST]) for command in remedy.commands] == [
        (NODE, words) for words in followed]


@pytest.mark.parametrize("text", ["Primary %s:7001 is unreachable", "2 voters (unreachable: 127.0.0.4:7001, %s:7001)",
                                  "Copies: 127.0.0.2:7001 (replica); %s:7001 (unreachable)."])
@pytest.mark.parametrize("node", [NODE, LOST])
def test_a_running_node_is_not_given_up(text: str, node: Node) -> None:
    finding = [b"severity", b"problem", b"code", b"c", b"text", (text % node.address[0]).encode(), b"fix", b"f",
               b"may-lose", b"ALL KEYS", b"commands", [(AT_NODE + "CLUSTER FAILOVER TAKEOVER").encode()]]
    assert bool(advice.remedies([finding], [NODE], [LOST])) == (node is LOST)


@pytest.mark.parametrize("output, name", [
    ("/d/appendonlydir/shard-0/incr.1.aof: corrupt; remove it to start without its data", "appendonlydir"),
    ("/d/appendonlydir/manifest: corrupt; restore it, or move the folder away to start empty", "appendonlydir"),
    ("/d/dump.rdb: corrupt; restore an intact copy, or move it away to start without its data", "dump.rdb"),
    ("/d/dump.rdb: corrupt", None)])
def test_data_is_moved_away_only_if_the_error_says_so(output: str, name: str | None) -> None:
    assert advice.refused_data(output, pathlib.Path("/d")) == (name and pathlib.Path("/d", name))
