"""The current releases of Redis and Valkey, which `ops/test --full` and `ops/bench` compare Skein with."""

import os
import pathlib

FOLDER = pathlib.Path.home() / ".cache" / "skein-peers"


def _server(name: str) -> str:
    variable = "SKEIN_%s_SERVER" % name.upper()
    program = name if name in ("minio", "rclone", "etcd") else name.removeprefix("old_") + "-server"
    folder = FOLDER.with_name("skein-old-redis") if name == "old_redis" else FOLDER / name
    path = os.path.abspath(os.environ.get(variable) or folder / "bin" / program)
    if not (os.path.isfile(path) and os.access(path, os.X_OK)):
        raise RuntimeError("%s is not an executable file: run `ops/install full`, or set %s to the path of %s"
                           % (path, variable, program))
    return path


def redis() -> str:
    """The path of redis-server 8.8. Raises RuntimeError if it is not installed."""
    return _server("redis")


def old_redis() -> str:
    """The path of redis-server 6.2; SKEIN_OLD_REDIS_SERVER may name version 5 or 6.0 instead."""
    return _server("old_redis")


def valkey() -> str:
    """The path of valkey-server 9.1. Raises RuntimeError if it is not installed."""
    return _server("valkey")


def minio() -> str:
    """The path of MinIO, for the tests of backups. Raises RuntimeError if it is not installed."""
    return _server("minio")


def rclone() -> str:
    """The path of rclone, a second S3 server for those tests. Raises RuntimeError if it is not installed."""
    return _server("rclone")


def etcd() -> str:
    """The path of etcd, for `ops/bench failover`. Raises RuntimeError if it is not installed."""
    return _server("etcd")


def environment(name: str, program: str) -> str:
    """The path of a program in a conda environment of ops/install. Raises RuntimeError if it is not installed."""
    variable = "SKEIN_%s_PREFIX" % name.upper()
    path = os.path.abspath(os.path.join(os.environ.get(variable) or FOLDER / name, "bin", program))
    if not os.access(path, os.X_OK):
        raise RuntimeError("%s is missing: run `ops/install full`, or set %s to your own installation"
                           % (path, variable))
    return path
