"""A pytest plugin that appends the result of each test file to the observer's log as soon as the file ends."""

import collections
import os
import sys

import pytest
from sitecustomize import OBSERVER

# The processes of a stage share the bytecode of the support modules. The programs that tests start are not affected.
sys.pycache_prefix, sys.dont_write_bytecode = os.environ["SKEIN_BYTECODE"], False

_outcomes: dict[str, dict[str, str]] = collections.defaultdict(dict)  # by file and test
_unfinished: collections.Counter[str] = collections.Counter()  # the number of tests, by file


def _file(test: str) -> str:
    return test.partition("::")[0]


def _write(file: str) -> None:
    OBSERVER.write("result", file, _outcomes[file])


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if not report.passed:
        _outcomes[_file(report.nodeid)][report.nodeid] = report.outcome


def pytest_collection_finish(session: pytest.Session) -> None:
    _unfinished.update(_file(item.nodeid) for item in session.items)
    for file in session.config.args:
        if not _unfinished[file]:
            _write(file)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    outcomes = _outcomes[_file(report.nodeid)]
    if outcomes.get(report.nodeid) != "failed" and (report.when == "call" or not report.passed):
        outcomes[report.nodeid] = report.outcome


def pytest_runtest_logfinish(nodeid: str) -> None:
    _unfinished[_file(nodeid)] -= 1
    if not _unfinished[_file(nodeid)]:
        _write(_file(nodeid))
