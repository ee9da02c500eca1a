"""Finds the default servers, in a checkout or an installed package. Raises RuntimeError if one is missing."""

import os
import pathlib
import shutil
import sys

import peers

_ROOT = pathlib.Path(__file__).resolve().parents[2]  # of the checkout or the archive
_CHECKOUT = (_ROOT / "WORKSPACE").exists()


def skein_node() -> str:
    if _CHECKOUT:
        sys.path.append(str(_ROOT / "ops"))
        from benchmarks import servers  # It needs Bazel, and is not packaged.
        return servers.built_node()
    path = os.environ.get("SKEIN_NODE") or shutil.which("%s/bin/skein-node" % _ROOT) or shutil.which("skein-node")
    if not path:
        raise RuntimeError("skein-node is not installed: install the skein package, or use --node or --cluster")
    return path


def skein_admin(node: str) -> str:
    """The one that SKEIN_ADMIN names, or else the one that belongs to this skein-node."""
    folder = pathlib.Path(node).parent
    for path in (os.environ.get("SKEIN_ADMIN"), folder / "skein-admin", folder.parent / "ops/admin/skein-admin"):
        if path and shutil.which(path):
            return os.path.abspath(path)
    raise RuntimeError("there is no skein-admin beside %s: use --admin" % node)


def document(path: str) -> pathlib.Path:
    """A file of the checkout that the packages copy to the folder `data` beside the harness."""
    return _ROOT / path if _CHECKOUT else pathlib.Path(__file__).resolve().parents[1] / "data" / os.path.basename(path)


def redis() -> str:
    return peers.redis() if _CHECKOUT else "redis-server"


def valkey() -> str:
    return peers.valkey() if _CHECKOUT else "valkey-server"
