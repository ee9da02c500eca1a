"""Adds Debian's static Lua, cjson, bitop and libstemmer to a conda environment, on any distribution.

conda-forge's Lua is a shared C library: its errors would skip destructors, and node/scripting/string_table.cc could not
replace its string hash. conda-forge has no libstemmer. Debian's archives need only the C and C++ runtimes.
"""

import hashlib
import http.client
import io
import os
import pathlib
import sys
import tarfile
import urllib.request

from toolchain import architectures

MIRROR = "http://deb.debian.org/debian"
# The packages of Debian 12, with their SHA-256.
PACKAGES = {
    "l/lua5.1/liblua5.1-0-dev_5.1.5-9": {
        "amd64": "a12855ac37e94f43d7d6b03098b4e4ff5740d04fd0f67313de8185644dd2c56a",
        "arm64": "78b1cff1282faddabccab95adfe4409c91398f80ad9f9034319c38f0d2c3b968"},
    "l/lua-cjson/lua-cjson-dev_2.1.0+dfsg-2.2": {
        "amd64": "b79e1cbb3f73a757415aad819ccbf111c55252bc92c8a843e5fe9a5b542310c7",
        "arm64": "6d76fa37b6d06e06c1010d63abcb0d1f1feef1254ee041e26e913ede37ed25db"},
    "l/lua-bitop/lua-bitop-dev_1.0.2-7": {
        "amd64": "583513d0fe2d19008a072399d32007633d260f8d99f5d92c36a4a0856ca78597",
        "arm64": "79c4c28960246a02230ea60b35fe02ccc88fc9bb447df58fbd6a81fd973c33dd"},
    "s/snowball/libstemmer-dev_2.2.0-2": {
        "amd64": "8384a7b44a911705371824f40d1bab4f33d5b14163982df3a77bb4dfeef14826",
        "arm64": "febbdc8594c92f9de570cd5be2a5b628b325ea55a15bc3014f12fe554008d07d"},
}
_MAX_PACKAGE_BYTES = 4 << 20
_REMEDY = "Set SKEIN_DEBIAN_MIRROR to the URL of a mirror that has Debian 12."


def _download(url: str, digest: str) -> bytes:
    try:
        with urllib.request.urlopen(url, timeout=60) as response:
            data = response.read(_MAX_PACKAGE_BYTES)
    except (OSError, ValueError, http.client.HTTPException) as error:
        raise RuntimeError("cannot download %s: %s. %s" % (url, error, _REMEDY)) from error
    if hashlib.sha256(data).hexdigest() != digest:
        raise RuntimeError("%s has the wrong checksum. %s" % (url, _REMEDY))
    return data


def _contents(package: bytes) -> tarfile.TarFile:
    """A .deb is an ar archive. Its last member, after a header of 60 bytes, holds the files."""
    return tarfile.open(fileobj=io.BytesIO(package[package.index(b"data.tar.xz") + 60:]))


def _destination(path: pathlib.PurePath) -> str | None:
    if path.match("include/lua5.1/*"):
        return "include/lua5.1"
    if path.match("include/*/lua5.1-*.h") or path.name == "libstemmer.h":
        return "include"
    return "lib" if path.match("liblua5.1-*.a") or path.name == "libstemmer.a" else None


def install(prefix: pathlib.Path, mirror: str) -> None:
    stamp = prefix / ".debian"
    if stamp.exists() and stamp.read_text(encoding="utf-8") == " ".join(PACKAGES):
        return
    architecture = architectures.NATIVE
    if architecture not in architectures.NAMES:
        raise RuntimeError("Skein builds on x86-64 and arm64, not on %s" % architecture)
    packages = [_download("%s/pool/main/%s_%s.deb" % (mirror.rstrip("/"), name, architecture), digests[architecture])
                for name, digests in PACKAGES.items()]
    for contents in map(_contents, packages):
        for member in contents:
            path = pathlib.PurePath(member.name)
            if member.isfile() and (folder := _destination(path)) and (file := contents.extractfile(member)):
                (prefix / folder).mkdir(parents=True, exist_ok=True)
                (prefix / folder / path.name).write_bytes(file.read())
    stamp.write_text(" ".join(PACKAGES), encoding="utf-8")


if __name__ == "__main__":
    try:
        install(pathlib.Path(sys.argv[1]), os.environ.get("SKEIN_DEBIAN_MIRROR") or MIRROR)
    except (OSError, RuntimeError) as problem:
        sys.exit("ops/install: %s" % problem)
