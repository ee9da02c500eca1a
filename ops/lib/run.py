"""Runs a module of a package in ops/ as a program: run.py PACKAGE.MODULE [ARGUMENT...]

Unlike PYTHONPATH, the search path that this sets does not reach child processes.
"""

import pathlib
import runpy
import sys

if __name__ == "__main__":
    sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
    runpy.run_module(sys.argv.pop(1), run_name="__main__", alter_sys=True)
