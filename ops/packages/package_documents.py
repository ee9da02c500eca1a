"""The manual, runbooks, alerts and dashboard of a package. They keep their paths, which links and messages name."""

import pathlib
import re
import shutil

from toolchain import bazel

FILES = ("docs/**/*.*", "ops/runbooks/*.md", "deploy/README.md", "deploy/monitoring/*", "deploy/helm/skein/README.md")
CODE_OR_LINK = re.compile(r"```.*?```|`[^`\n]*`|\[([^\[\]]*)\]\((?![a-z]+:)([^)#\s]+)[^)\s]*\)", re.DOTALL)


def installed_text(page: pathlib.Path, included: set[pathlib.Path]) -> str:
    """With the names of the installed programs, and plain text for links to files that only the sources have."""
    def link(found: re.Match[str]) -> str:
        return found[0] if found[2] is None or (page.parent / found[2]).resolve() in included else found[1]

    text = CODE_OR_LINK.sub(link, page.read_text(encoding="utf-8"))
    return re.sub(r"\bops/aof\b", "skein-aof", text).replace("bazel-bin/node/skein-node", "skein-node")


def write(folder: pathlib.Path) -> None:
    included = {file for pattern in FILES for file in bazel.ROOT.glob(pattern)}
    for file in included:
        target = folder / file.relative_to(bazel.ROOT)
        target.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix == ".md":
            target.write_text(installed_text(file, included), encoding="utf-8")
        else:
            shutil.copy(file, target)
    # The README's table of pages is the manual's table of contents.
    table = re.findall(r"(?m)^\| \[.*\n", installed_text(bazel.ROOT / "README.md", included))
    index = folder / "docs" / "README.md"
    if not index.exists():
        index.write_text("# Skein manual\n\n| page | contents |\n| --- | --- |\n"
                         + "".join(table).replace("](", "](../"), encoding="utf-8")
