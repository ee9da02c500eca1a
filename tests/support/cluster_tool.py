"""Runs redis-cli."""

import subprocess


def redis_cli(*words):
    done = subprocess.run(["redis-cli", "--cluster", *map(str, words)], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    assert done.returncode == 0 and "[ERR]" not in done.stdout, done.stdout
    return done.stdout
