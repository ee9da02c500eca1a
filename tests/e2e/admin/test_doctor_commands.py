"""The commands that the doctor suggests run as printed, with a private CA, client certificates and an ACL user."""

import json
import os
import pathlib
import shlex

import pytest

from conftest import skein_only
from support import doctor, harness
from support.admin_tool import Factory, run_admin
from support.tls_site import Site
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
PASSWORD = "hunter2"


def shell(line: str) -> str:
    return str(harness.run(["sh", "-c", line], env={**os.environ, "REDISCLI_AUTH": PASSWORD}, check=False).stdout)


@pytest.mark.parametrize("asker", ["redis-cli", "skein-admin"])
def test_a_suggested_command_runs_as_printed(make_node: Factory, tmp_path: pathlib.Path, asker: str) -> None:
    site, port = Site(tmp_path / "the site"), harness.free_port()
    node = make_node(cluster_bootstrap="yes", **site.directives(port)).start()
    doctor.write_keys(node)
    node.call("ACL", "SETUSER", "o'neil", "on", ">" + PASSWORD, "+@all")
    node.call("CONFIG", "SET", "maxmemory", 1, "requirepass", "another")
    options = [*site.words(), "--user", "o'neil"]
    cli = shlex.join(["redis-cli", "-p", str(port), *options])
    assert shell(cli + " CONFIG SET tls-cluster yes port 0") == "OK\n"

    def suggested(*more: str) -> str:
        if asker == "redis-cli":
            findings = json.loads(shell(cli + " --json CLUSTER DOCTOR"))
        else:
            done = run_admin("doctor", "127.0.0.1:%d" % port, "--json", *options, *more, password=PASSWORD)
            findings = json.loads(done.stdout)["findings"]
        return "".join(one["commands"][0] for one in findings if one["code"] == "memory-limit")

    await_that(lambda: " --tls " in suggested(), suggested)
    line, with_argument = suggested(), suggested("-a", PASSWORD)
    assert shell(line.replace("NEW_LIMIT", "0")) == "OK\n", line
    assert PASSWORD not in with_argument
    assert ("client.key" in line) == ("--askpass" in with_argument) == (asker == "skein-admin")
