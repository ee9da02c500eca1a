"""Concatenates C++ sources into a few translation units (a unity build).

    join_sources.py SOURCE... --to OUTPUT...

Most of the time needed to compile a source goes into headers that it shares with its neighbours. Sources that define
the same file-local name go to different units, so they need no renaming. Outputs that are not needed stay empty.
"""

import argparse
import dataclasses
import pathlib
import re

SOURCES_PER_UNIT = 28

# These patterns rely on the layout that clang-format gives. A definition that they miss can cause a compiler error,
# which is fixed by renaming it. Aliases are left out, because C++ allows an identical one to be repeated.
UNNAMED_NAMESPACE = re.compile(r"^namespace \{\n.*?^\}  // namespace$", re.DOTALL | re.MULTILINE)
TYPE = re.compile(r"(?:class|struct|union|enum class|enum) (\w+)")
FUNCTION_OR_VARIABLE = re.compile(r"(?!using |template |static_assert|namespace )[\w\[].*?[ *&](\w+)(?: =|[(\[{;])")


@dataclasses.dataclass
class Unit:
    sources: list[str] = dataclasses.field(default_factory=list)
    local_names: set[str] = dataclasses.field(default_factory=set)
    text: str = ""


def local_names(text: str) -> set[str]:
    """The names that a source defines in unnamed namespaces."""
    lines = "\n".join(UNNAMED_NAMESPACE.findall(text)).splitlines()
    matches = (TYPE.match(line) or FUNCTION_OR_VARIABLE.match(line) for line in lines)
    return {match[1] for match in matches if match}


def isolate(source: str, text: str) -> str:
    """Nests a test's unnamed namespace, which holds all of its code, in a namespace of its own."""
    name = re.sub(r"\W", "_", source)
    return UNNAMED_NAMESPACE.sub(lambda body: "namespace %s { %s}" % (name, body[0].removesuffix("// namespace")), text)


def join(sources: list[str], limit: int = SOURCES_PER_UNIT, root: pathlib.Path = pathlib.Path()) -> list[Unit]:
    units: list[Unit] = []
    for source in sorted(sources):
        text = (root / source).read_text(encoding="utf-8")
        if source.endswith("_test.cc"):
            text = isolate(source, text)
        names = local_names(text)
        unit = next((one for one in units if len(one.sources) < limit and not one.local_names & names), None)
        if unit is None:
            unit = Unit()
            units.append(unit)
        unit.sources.append(source)
        unit.local_names |= names
        unit.text += '#line 1 "%s"\n%s' % (source, text)
    return units


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="+")
    parser.add_argument("--to", nargs="+", required=True, type=pathlib.Path)
    options = parser.parse_args()
    units = join(options.sources)
    if len(units) > len(options.to):
        parser.error("too many sources define the same file-local names as %s: share or rename those definitions"
                     % units[-1].sources[0])
    for index, output in enumerate(options.to):
        output.write_text(units[index].text if index < len(units) else "", encoding="utf-8")


if __name__ == "__main__":
    main()
