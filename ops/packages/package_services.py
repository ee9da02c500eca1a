"""The systemd template unit. It is derived from skein.service, so that both have the same sandbox."""

import pathlib

from packages import package_files
from toolchain import bazel

UNIT = bazel.ROOT / "deploy" / "package" / "debian" / "skein.service"
INSTANCE = {
    "Description=Skein, a clustered in-memory data store": "Description=Skein node %i",
    "/etc/skein/skein.conf": "/etc/skein/skein-%i.conf",
    "ReadWritePaths=-/var/lib/skein":
        "StateDirectory=skein-%i\nStateDirectoryMode=0750\nWorkingDirectory=/var/lib/skein-%i",
}
# The archive's programs are started by a shell script.
ARCHIVE = {
    "ExecStart=/usr/bin/": "ExecStart=/opt/skein/bin/",
    "ExecPaths=/usr/bin/skein-node": "ExecPaths=/opt/skein /bin /usr/bin -/lib64 -/usr/lib64",
    "man:skein-node(1)": "file:/opt/skein/docs/production.md",
}


def write_template(folder: pathlib.Path, archive: bool = False) -> None:
    text = UNIT.read_text(encoding="utf-8")
    for old, new in (INSTANCE | ARCHIVE if archive else INSTANCE).items():
        if text.count(old) != 1:
            raise package_files.Refused("%s must contain '%s' exactly once" % (UNIT, old))
        text = text.replace(old, new)
    (folder / "skein@.service").write_text(text, encoding="utf-8")
