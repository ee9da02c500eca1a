"""Limits dependency cycles between the classes of the bus engine (bus/engine/README.md).

A class depends on its bases and on the types of its data members, and an interface depends on its implementations.
The headers must be formatted by clang-format.
"""

import pathlib
import re

FOLDERS = ("state", "gossip", "ownership", "placement", "elections", "quorum", "quorum_wiring", "engine")
MAX_CYCLE = 5
# These interfaces end a dependency, so they are limited to a few notifications and read-only queries.
CALLBACKS = ("MemberEvents", "OwnershipEvents", "OwnStatus")
MAX_CALLBACK_METHODS = 4

CLASS = re.compile(r"^(?:class|struct) (\w+)([^;{]*)\{$(.*?)^\};", re.MULTILINE | re.DOTALL)
MEMBER = re.compile(r"^ +([\w:<>,*& ]+) \w+(?:;|\{| = )", re.MULTILINE)


def headers(root: pathlib.Path) -> str:
    return "".join(path.read_text("utf-8") for folder in FOLDERS for path in sorted((root / "bus" / folder).glob("*.h"))
                   if not path.stem.endswith("_testing"))


def dependencies(source: str) -> dict[str, set[str]]:
    classes = CLASS.findall(source)
    interfaces = {name for name, _, body in classes if re.search(r"(?m)^ +virtual ", body)}
    graph: dict[str, set[str]] = {name: set() for name, _, _ in classes}
    for name, bases, body in classes:
        graph[name] |= graph.keys() & re.findall(r"\w+", " ".join(MEMBER.findall(body)))
        for base in graph.keys() & re.findall(r"\w+", bases):
            if base not in interfaces:
                graph[name].add(base)
            elif base not in CALLBACKS:
                graph[base].add(name)
    return graph


def cycles(source: str) -> set[frozenset[str]]:
    """The sets of classes that all depend on each other. XParts counts as part of X."""
    reach = dependencies(source)
    for via in reach:
        for reached in reach.values():
            if via in reached:
                reached |= reach[via]
    return {frozenset(other.removesuffix("Parts") for other in reach[name] if name in reach[other])
            for name in reach if name in reach[name]}


def violations(source: str) -> list[str]:
    found = ["%s form a cycle of more than %d classes" % (", ".join(sorted(cycle)), MAX_CYCLE)
             for cycle in cycles(source) if len(cycle) > MAX_CYCLE]
    for name, _, body in CLASS.findall(source):
        methods = re.findall(r"(?m)^ +virtual ([^;]*);", body) if name in CALLBACKS else []
        passive = all(method.startswith("void On") or method.endswith("const = 0") for method in methods)
        if len(methods) > MAX_CALLBACK_METHODS or not passive:
            found.append("%s may have only %d methods, each `void On...` or const" % (name, MAX_CALLBACK_METHODS))
    return sorted(found)
