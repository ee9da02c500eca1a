"""The harness finds real damage: what is planted, and what redis-server is known to lose."""

import pathlib
import re

import pytest

from driver import chaos
from faults import catalogue
from needs import Need

pytestmark = pytest.mark.slow


def test_the_judge_names_all_that_the_zoo_plants(tmp_path: pathlib.Path) -> None:
    said = chaos(tmp_path, "--zoo")
    for name in catalogue.KINDS["zoo"]:
        if Need.UNSHARDED not in catalogue.FAULTS[name].needs:
            assert re.search("%s +detected: %s" % (name, catalogue.FAULTS[name].planted), said), said


def test_redis_loses_what_a_primary_acknowledges_while_it_is_cut_off(tmp_path: pathlib.Path) -> None:
    said = chaos(tmp_path, "--node=redis-server", "--only=cut-primary-off", "--strict", "--short", "--timeout=1000",
                 "--rate=600", code=1)
    assert re.search(r"lost [1-9]\d* \(a replica had 0\)", said) and re.search(r"FAILED \(seed \d+\): hole", said), said
    assert "aborted" not in said
    assert "Chaos run: failed" in (tmp_path / "chaos.html").read_text()
    assert len(list(tmp_path.glob("skein-chaos-*/node-*/node.log"))) == 6
