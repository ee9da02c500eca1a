"""Concatenates C++ sources into a few translation units (a unity build).

    join_sources.py SOURCE... (--limit N | --starts PATH...) [--headers HEADER...] --to OUTPUT...

Most of the time needed to compile a source goes into headers that it shares with its neighbours. Sources that define
the same file-local name go to different units, so they need no renaming. Outputs that are not needed stay empty.

With --limit, units are filled in alphabetical order, so a new source can move others. With --starts, a new unit begins
at each of the given paths, and a new source changes only its own unit, unless it repeats a file-local name.
"""

import argparse
import bisect
import dataclasses
import pathlib
import re
import sys
from collections.abc import Callable, Sequence

# These patterns rely on the layout that clang-format gives. A definition that they miss can cause a compiler error,
# which is fixed by renaming it.
UNNAMED_NAMESPACE = re.compile(r"^namespace \{\n.*?^\}  // namespace$", re.DOTALL | re.MULTILINE)
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{", re.MULTILINE)
ALIAS = re.compile(r"^using (\w+) = (.*)", re.MULTILINE)
TYPE = re.compile(r"(?:class|struct|union|enum class|enum) (\w+)")
FUNCTION_OR_VARIABLE = re.compile(r"(?!using |template |static_assert|namespace )[\w\[].*?[ *&](\w+)(?: =|[(\[{;])")


@dataclasses.dataclass
class Unit:
    sources: list[str] = dataclasses.field(default_factory=list)
    # For each file-local name, its source. For an alias, its type, because C++ allows an identical one to be repeated.
    meanings: dict[str, str] = dataclasses.field(default_factory=dict)
    text: str = ""

    def agrees_with(self, meanings: dict[str, str]) -> bool:
        return all(self.meanings.get(name, meaning) == meaning for name, meaning in meanings.items())


def declared_names(text: str) -> set[str]:
    matches = (TYPE.match(line) or FUNCTION_OR_VARIABLE.match(line) for line in text.splitlines())
    return {match[1] for match in matches if match}


def local_names(text: str) -> set[str]:
    """The names that a source defines in unnamed namespaces."""
    return declared_names("\n".join(UNNAMED_NAMESPACE.findall(text)))


def qualified(find: Callable[[str], set[str]], text: str) -> list[str]:
    """The names that `find` returns, each with the named namespace that was opened last."""
    parts = NAMESPACE.split(text)
    return sorted(namespace + "::" + name for namespace, body in zip(parts[1::2], parts[2::2]) for name in find(body))


def conflicts(sources: list[str], headers: list[str]) -> list[str]:
    """File-local names that a header also declares. In a joined unit, they could capture another source's calls."""
    texts = {file: pathlib.Path(file).read_text(encoding="utf-8") for file in sources + headers}
    public = {name: header for header in headers for name in qualified(declared_names, texts[header])}
    return ["%s: rename the file-local %s, which %s also declares" % (source, name, public[name])
            for source in sources for name in qualified(local_names, texts[source]) if name in public]


def isolate(source: str, text: str) -> str:
    """Nests a test's unnamed namespace, which holds all of its code, in a namespace of its own."""
    name = re.sub(r"\W", "_", source)
    return UNNAMED_NAMESPACE.sub(lambda body: "namespace %s { %s}" % (name, body[0].removesuffix("// namespace")), text)


def join(sources: list[str], limit: int, root: pathlib.Path = pathlib.Path(), starts: Sequence[str] = ()) -> list[Unit]:
    units = [Unit() for _ in range(len(starts) + 1)] if sources else []
    for source in sorted(sources):
        text = (root / source).read_text(encoding="utf-8")
        if source.endswith("_test.cc"):
            text = isolate(source, text)
        meanings = dict.fromkeys(local_names(text), source)
        meanings.update(ALIAS.findall("\n".join(UNNAMED_NAMESPACE.findall(text))))
        home = bisect.bisect(sorted(starts), source)
        candidates = units[home:] + units[:home]
        unit = next((one for one in candidates if len(one.sources) < limit and one.agrees_with(meanings)), None)
        if unit is None:
            unit = Unit()
            units.append(unit)
        unit.sources.append(source)
        unit.meanings |= meanings
        unit.text += '#line 1 "%s"\n%s' % (source, text)
    return units


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="*")
    division = parser.add_mutually_exclusive_group(required=True)
    division.add_argument("--limit", type=int, default=sys.maxsize, help="sources per unit")
    division.add_argument("--starts", nargs="+", default=[], help="the path at which each unit after the first begins")
    parser.add_argument("--headers", nargs="*", default=[])
    parser.add_argument("--to", nargs="+", required=True, type=pathlib.Path)
    options = parser.parse_args()
    if errors := conflicts(options.sources, options.headers):
        sys.exit("\n".join(errors))
    units = join(options.sources, options.limit, starts=options.starts)
    if len(units) > len(options.to):
        parser.error("too many sources define the same file-local names as %s: share or rename those definitions"
                     % units[-1].sources[0])
    for index, output in enumerate(options.to):
        output.write_text(units[index].text if index < len(units) else "", encoding="utf-8")


if __name__ == "__main__":
    main()
