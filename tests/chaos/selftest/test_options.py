"""The command line: bad input, the fronts' released options, and the commands of the manual."""

import pathlib
import re
import shlex

import pytest

import options
import plan
from driver import RUN, chaos


def faults(line: str) -> list[str]:
    return [one.name for one in plan.wanted(options.parse(shlex.split(line, comments=True)))]


@pytest.mark.parametrize("line, words", [
    ("--only kill-primry", "did you mean kill-primary?"), ("--rounds 0", "not between"), ("--calm nan", "not between"),
    ("--cluster host", "not HOST:PORT"), ("--cluster host:70000", "not between"), ("--prefix {a}", "without braces"),
    ("--pods a --zoo", "only for a local cluster"), ("--pods a --wires", "--wires is only for"),
    ("--selector a=b", "only for --pods"), ("--pods a --containers b", "not allowed with"),
    ("--cluster a:1 --kill-command x", "needs --start-command"), ("--pause-command x", "only for --cluster"),
    ("--cluster a:1 --clean-up *", "not a run ID"), ("--witness --primaries 3", "has one primary"),
    ("--set maxmemory", "not NAME=VALUE"), ("--page /no/such/folder/a.html", "cannot write")])
def test_bad_input_is_refused(line: str, words: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        options.parse(line.split())
    assert words in capsys.readouterr().err


@pytest.mark.parametrize("option, words", [("--node=/no/such", "not a program"), ("--node=true", "is not skein-node"),
                                           ("--set=no-such=1", "no-such")])
def test_a_server_that_does_not_start_is_no_verdict(option: str, words: str, tmp_path: pathlib.Path) -> None:
    assert words in chaos(tmp_path, option, "--only=calm", code=2)


def test_the_fronts_keep_their_faults() -> None:
    assert faults("--suite cluster --nodes 4 --only freeze_one --only cut_one_way --only tls_churn") == [
        "stop-primary", "mute-primary", "tls-churn"]
    assert (len(faults("--suite cluster")), len(faults("--suite failover"))) == (10, 26)
    assert [len(faults("--suite failover --short " + how)) for how in ("", "--fsync always", "--wires")] == [6, 7, 3]


@pytest.mark.parametrize("page", ["tests/chaos/README.md", "docs/testing.md", "docs/chaos.md"])
def test_the_commands_of_the_manual_are_understood(page: str) -> None:
    text = (RUN.parents[2] / page).read_text().replace("\\\n", "")
    lines = re.findall(r"^(?:tests/chaos/run|skein-chaos)(?! campaign)(.*)", text, re.M)
    assert lines and all(map(faults, lines))
