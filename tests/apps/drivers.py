"""Runs a driver: a small application of one library, which takes the nodes' ports and prints what it saw as JSON."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
from typing import AbstractSet, Any, Iterator

import peers
from support import harness

FOLDER = pathlib.Path(__file__).resolve().parent
INTERPRETERS = {".py": "/usr/bin/python3", ".rb": "/usr/bin/ruby", ".js": "node"}
SEARCH_INTERPRETERS = {".py": ("redisvl", "python"), ".js": ("nodejs", "node")}
PATIENCE = 60  # seconds
# By these a client learns where a slot is, and that it has to send a script's text.
ORDINARY_ERRORS = {"errorstat_MOVED", "errorstat_NOSCRIPT"}


@contextlib.contextmanager
def started(driver: str, nodes: list[harness.Node], port: str = "port",
            stdin: int = subprocess.DEVNULL) -> Iterator[subprocess.Popen]:
    """The driver's process; it ends with the block, and so do the workers that it has started.

    `port` is the directive whose values it gets as arguments.
    """
    path = FOLDER / driver
    ports = [str(node.directives[port]) for node in nodes]
    interpreter = (peers.environment(*SEARCH_INTERPRETERS[path.suffix]) if path.parent.name == "search"
                   else INTERPRETERS[path.suffix])
    with subprocess.Popen([interpreter, path, *ports], cwd=path.parent,
                          stdin=stdin, stdout=subprocess.PIPE, start_new_session=True) as running:
        try:
            yield running
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(running.pid, signal.SIGKILL)


def report_of(running: subprocess.Popen) -> Any:
    """Waits for a driver's end. Its standard error is that of the test."""
    said, _ = running.communicate(timeout=PATIENCE)
    assert running.returncode == 0, "%s ended with exit code %d" % (running.args, running.returncode)
    return json.loads(said)


def run(driver: str, nodes: list[harness.Node], expected_errors: AbstractSet[str] = frozenset()) -> Any:
    """The driver's report. Libraries swallow errors, so the nodes are asked whether they have given any."""
    for node in nodes:
        node.call("CONFIG", "RESETSTAT")
    with started(driver, nodes) as running:
        report = report_of(running)
    if harness.IS_SKEIN:  # redis-server 7.0 refuses the CLIENT SETINFO of today's clients
        for node in nodes:
            errors = node.info("errorstats")
            assert errors.keys() <= ORDINARY_ERRORS | expected_errors, "%s\n%s" % (errors, node.info("commandstats"))
    return report
