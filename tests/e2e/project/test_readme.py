"""Every command of the README and the pages under docs/ is run as it stands there, but for ports and folders of this
test's own."""

import contextlib
import os
import pathlib
import re
import shlex
import subprocess

import pytest

import resp
from conftest import skein_only
from support import harness
from support.ops_scripts import environment_for, free_ports
from support.waits import await_that

PAGES = [harness.ROOT / "README.md", *sorted((harness.ROOT / "docs").glob("*.md"))]


def blocks(page: pathlib.Path, kind: str) -> list[str]:
    return re.findall(r"^```%s\n(.*?)^```" % kind, page.read_text(encoding="utf-8"), re.S | re.M)


def commands(page: pathlib.Path) -> list[str]:
    """What stands in the page's ```sh blocks, without comments: each as many lines as bash needs for a whole one."""
    found = []
    for block in blocks(page, "sh"):
        command = ""
        for line in block.replace("\\\n", "").splitlines():
            command += re.sub(r"(^|\s+)#\s.*$", "", line)
            if not command:
                continue
            if subprocess.run(["bash", "-nc", command], stderr=subprocess.DEVNULL, check=False).returncode == 0:
                found.append(command)
                command = ""
            else:
                command += "\n"
        assert not command, "%s: this does not end: %s" % (page, command)
    return found


def lines_of(script: str) -> list[list[str]]:
    """All commands that run `script`, as words."""
    return [shlex.split(command) for page in PAGES for command in commands(page) if command.split()[0] == script]


# Not run here: ops/test runs this very test, ops/install changes the machine, the others take minutes
# or hours as they stand there and have tests of their own below.
ELSEWHERE = ("ops/test", "ops/install", "ops/bench", "tests/crash/run", "tests/cluster/run", "tests/sim/run",
             "tests/failover/run", "tests/chaos/run", "tests/chaos/campaign", "skein-chaos")


@pytest.mark.slow
@skein_only
@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_L46_the_commands_of_the_pages_work(tmp_path: pathlib.Path, page: pathlib.Path) -> None:
    port = free_ports(6)
    binary_folder = tmp_path / "bin"
    binary_folder.mkdir()
    (binary_folder / "skein-node").symlink_to(harness.BINARY)
    (binary_folder / "skein-admin").symlink_to(harness.admin_binary())
    environment = dict(environment_for(tmp_path), TMPDIR=str(tmp_path),
                       PATH="%s:%s" % (binary_folder, os.environ["PATH"]))
    ran = []
    try:
        for command in commands(page):
            words = command.split()
            if words[0] in ELSEWHERE:
                continue
            assert not re.search(r"\b6379\b", command), "this could reach a server of the user: " + command
            command = re.sub(r"\b70(0[0-9])\b", lambda match: str(port + int(match.group(1))), command)
            command = command.replace("bazel-bin/node/skein-node", shlex.quote(harness.BINARY))
            if words[0] == "ops/up":
                command += " --no-install --port %d" % port
            if "--watch" in words:
                command = "timeout --signal=INT 2 " + command
            done = subprocess.run(["bash", "-ec", command], cwd=harness.ROOT, env=environment, stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
            assert done.returncode == 0 or ("--watch" in words and done.returncode in (124, 130)), "%s:\n%s" % (
                command, done.stdout)
            assert words[0] != "redis-cli" or not re.match(r"(\(error\) )?[A-Z]+ ", done.stdout), done.stdout
            ran.append(words[0])
            if failover := re.search(r"-p (\d+) CLUSTER FAILOVER", command):  # A reader types more slowly.
                with resp.Client(int(failover[1])) as client:
                    await_that(lambda: client.call("ROLE")[0] == b"master")
                await_that(lambda: subprocess.run(["ops/status"], cwd=harness.ROOT, env=environment,
                                                  capture_output=True, check=False).returncode == 0)
    finally:
        subprocess.run([str(harness.ROOT / "ops" / "down")], env=environment, stdin=subprocess.DEVNULL,
                       stdout=subprocess.DEVNULL, check=False, timeout=60)
        for step in range(6):  # nodes of a page that did not come to its end
            with contextlib.suppress(OSError), resp.Client(port + step) as client:
                client.send("SHUTDOWN", "NOSAVE", "NOW")
                client.at_end()
    assert page.stem != "README" or "ops/up" in ran and "ops/down" in ran


@skein_only
def test_configurations_of_the_pages_are_taken(tmp_path: pathlib.Path) -> None:
    shown = [text for page in PAGES for text in blocks(page, "conf")]
    assert shown
    for text in shown:
        harness.run([harness.BINARY, "-", "--check-config", "--dir", tmp_path], stdin=None, input=text)


@pytest.mark.slow
@skein_only
def test_L46_the_crash_matrix_runs_as_the_pages_say(tmp_path: pathlib.Path) -> None:
    lines = lines_of("tests/crash/run")
    assert len(lines) == 2
    for words in lines:
        words[words.index("--rounds") + 1] = "1"
        if "--power-loss" not in words:
            words += ["--cell", "1-always-calm-1"]
        done = subprocess.run(words, cwd=harness.ROOT, env=environment_for(tmp_path), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        assert done.returncode == 0, done.stdout


@pytest.mark.slow
@skein_only
def test_L46_real_and_simulated_clusters_run_as_the_pages_say(tmp_path: pathlib.Path) -> None:
    for script, rest in (("tests/cluster/run", "--loopback --only kill_a_few"), ("tests/sim/run", ""),
                         ("tests/failover/run", "--rounds 1 --only kill-replica")):
        lines = lines_of(script)
        assert len(lines) == 1
        words = ["4" if word.isdigit() else word for word in lines[0]] + rest.split()
        done = subprocess.run(words, cwd=harness.ROOT, env=environment_for(tmp_path), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        assert done.returncode == 0, done.stdout
