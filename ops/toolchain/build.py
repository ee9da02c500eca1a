"""Builds optimised targets for the shell scripts, with the options that ops/up uses."""

import sys

from toolchain import bazel

if __name__ == "__main__":
    try:
        sys.exit(bazel.build("-c", "opt", *sys.argv[1:]))
    except OSError as error:
        sys.exit("cannot run Bazel: %s (ops/up installs it)" % error)
