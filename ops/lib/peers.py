"""The current releases of Redis and Valkey, which `ops/test --full` and `ops/bench` compare Skein with."""

import os
import pathlib

FOLDER = pathlib.Path.home() / ".cache" / "skein-peers"


def _server(name: str) -> str:
    variable = "SKEIN_%s_SERVER" % name.upper()
    path = os.path.abspath(os.environ.get(variable) or FOLDER / name / "bin" / (name + "-server"))
    if not (os.path.isfile(path) and os.access(path, os.X_OK)):
        raise RuntimeError("%s is not an executable file: run `ops/install full`, or set %s to the path of %s-server"
                           % (path, variable, name))
    return path


def redis() -> str:
    """The path of redis-server 8.8. Raises RuntimeError if it is not installed."""
    return _server("redis")


def valkey() -> str:
    """The path of valkey-server 9.1. Raises RuntimeError if it is not installed."""
    return _server("valkey")
