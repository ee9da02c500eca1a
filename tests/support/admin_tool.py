"""Runs skein-admin."""

import json
import os
import pathlib
import subprocess
from typing import Any, Callable

from support import harness

Factory = Callable[..., Any]


def at(node: harness.Node) -> str:
    return "127.0.0.1:%d" % node.port


def run_admin(*words: Any, code: int = 0, answer: str = "", password: str = "") -> subprocess.CompletedProcess:
    done = subprocess.run([harness.admin_binary(), *map(str, words)], input=answer, capture_output=True, text=True,
                          env={**os.environ, "REDISCLI_AUTH": password}, timeout=120, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def admin(*words: Any, **options: Any) -> str:
    """Standard output and standard error."""
    done = run_admin(*words, **options)
    return done.stdout + done.stderr


def admin_json(*words: Any, **options: Any) -> Any:
    return json.loads(run_admin(*words, "--json", **options).stdout)


def with_file(make_node: Factory, file: pathlib.Path, **directives: Any) -> harness.Node:
    """A node with a configuration file."""
    file.write_text("")
    node = make_node(**directives)
    binary, *arguments = node.command()
    node.command = lambda: [binary, str(file), *arguments]
    return node.start()
