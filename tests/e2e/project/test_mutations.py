"""The table of the stage `mutations` matches the source. The stage itself needs a build of its own."""

import dataclasses
import pathlib
import re

import pytest

from test_runner import mutation_workloads, mutations
from test_runner.mutation_table import MUTATIONS
from toolchain import bazel


def test_every_mutation_applies() -> None:
    assert "".join(mutations.mutated_sources(bazel.ROOT).values()).count("SKEIN_MUTATION_") == len(MUTATIONS)


@pytest.mark.parametrize("original", ["no such expression", "return"])
def test_a_missing_or_ambiguous_expression_is_reported(original: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(MUTATIONS, "minority", dataclasses.replace(MUTATIONS["minority"], original=original))
    with pytest.raises(RuntimeError, match="update minority"):
        mutations.mutated_sources(bazel.ROOT)


def test_every_rule_of_the_bus_has_a_mutation() -> None:
    rules = re.findall(r"^\| (\d+)\. ", (bazel.ROOT / "bus/quorum/README.md").read_text(), re.MULTILINE)
    broken = {mutation.assertion.split(":")[0] for mutation in MUTATIONS.values()}
    assert {"rule " + number for number in rules} - broken == {"rule 12"}


@pytest.mark.parametrize("page, heading, prefix", [("node/README.md", "### Slot locks", "slot lock rule "),
                                                   ("node/search/README.md", "## A query", "query rule ")])
def test_every_rule_of_the_node_has_a_mutation(page: str, heading: str, prefix: str) -> None:
    section = (bazel.ROOT / page).read_text().split("\n%s\n" % heading)[1].split("\n#")[0]
    ours = [mutation for mutation in MUTATIONS.values() if mutation.assertion.startswith(prefix)]
    rules = {prefix + number for number in re.findall(r"^(\d+)\. ", section, re.MULTILINE)}
    assert rules and rules == {mutation.assertion.split(":")[0] for mutation in ours}
    assert {mutation.workload for mutation in ours} <= mutation_workloads.WORKLOADS.keys()


def test_only_the_named_assertion_counts(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    simulator = tmp_path / "sim"
    simulator.write_text("#!/bin/sh\necho '%s' >&2\nkill -ABRT $$\n" % MUTATIONS["minority"].assertion)
    simulator.chmod(0o755)
    monkeypatch.setattr(mutations, "SEEDS_PER_MUTATION", 1)
    counts = bazel.Counts()
    mutations.check_simulator(simulator, counts)
    assert counts.passed == 1 and "fails without a mutation" in counts.failures[-1]


def test_only_the_named_assertion_counts_in_the_node(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node = tmp_path / "skein-node"
    node.write_text("#!/bin/sh\necho '%s' >&2\nkill -ABRT $$\n" % MUTATIONS["early_job"].assertion)
    node.chmod(0o755)
    monkeypatch.setattr(mutations, "MUTATIONS", {name: MUTATIONS[name] for name in ("early_job", "no_image")})
    monkeypatch.setattr(mutations, "RUNS_PER_MUTATION", 1)
    counts = bazel.Counts()
    mutations.check_node(node, counts)
    assert counts.passed == 1 and len(counts.failures) == 2
    assert "no_image" in counts.failures[0] and "fails without a mutation" in counts.failures[1]
