"""The table of the stage `mutations` matches the source. The stage itself needs a build of its own."""

import dataclasses
import pathlib
import re

import pytest

from test_runner import mutations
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


def test_only_the_named_assertion_counts(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    simulator = tmp_path / "sim"
    simulator.write_text("#!/bin/sh\necho '%s' >&2\nkill -ABRT $$\n" % MUTATIONS["minority"].assertion)
    simulator.chmod(0o755)
    monkeypatch.setattr(mutations, "SEEDS_PER_MUTATION", 1)
    counts = mutations.check(simulator)
    assert counts.passed == 1 and "fails without a mutation" in counts.failures[-1]
