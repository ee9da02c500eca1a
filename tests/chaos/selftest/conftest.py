"""Tests of the harness itself. SKEIN_NODE names the node; without it, it is built."""

import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "tests" / "chaos"), str(ROOT / "ops" / "lib")]
sys.path.append(str(ROOT / "tests" / "deploy" / "kube"))
