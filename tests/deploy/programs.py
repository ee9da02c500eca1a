"""The programs that are packaged and run: SKEIN_NODE, SKEIN_AOF and SKEIN_ADMIN, or those that Bazel has built."""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = {"skein-node": os.environ.get("SKEIN_NODE") or str(ROOT / "bazel-bin" / "node" / "skein-node"),
            "skein-aof": os.environ.get("SKEIN_AOF") or str(ROOT / "bazel-bin" / "ops" / "skein-aof"),
            "skein-admin": os.environ.get("SKEIN_ADMIN") or str(ROOT / "bazel-bin" / "ops" / "admin" / "skein-admin")}
