"""Links of the pages (*.md) to files of this repository, and to headings in them, lead somewhere.

    links.py    prints those that do not; exit code 1 if there are any
"""

import pathlib
import re
import subprocess
import sys

from toolchain import bazel

FENCED = re.compile(r"^```.*?^```", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`[^`\n]*`")
LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")


def pages() -> list[pathlib.Path]:
    done = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "*.md"],
                          cwd=bazel.ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True)
    found = [bazel.ROOT / name for name in sorted(done.stdout.split("\0")) if name]
    return [path for path in found if path.is_file()]


def anchors(page: pathlib.Path) -> set[str]:
    """Headings as GitHub names them in addresses."""
    text = FENCED.sub("", page.read_text(encoding="utf-8"))
    titles = [line.lstrip("#").strip().lower() for line in text.splitlines() if line.startswith("#")]
    return {re.sub(r"[^\w\- ]", "", title).replace(" ", "-") for title in titles}


def broken(page: pathlib.Path) -> list[str]:
    """What is wrong with the links of a page, in words."""
    said = []
    for target in LINK.findall(CODE.sub("", FENCED.sub("", page.read_text(encoding="utf-8")))):
        if re.match(r"[a-z]+:", target):
            continue
        name, _, anchor = target.partition("#")
        path = page.parent / name if name else page
        if not path.exists():
            said.append("%s: there is no %s" % (page.relative_to(bazel.ROOT), target))
        elif anchor and anchor not in anchors(path):
            said.append("%s: %s has no such heading" % (page.relative_to(bazel.ROOT), target))
    return said


def main() -> int:
    said = [line for page in pages() for line in broken(page)]
    print("\n".join(said), end="\n" if said else "")
    return 1 if said else 0


if __name__ == "__main__":
    sys.exit(main())
