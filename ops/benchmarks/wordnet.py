"""The definitions of WordNet 3.0 (Copyright 2006 by Princeton University), from Debian's package wordnet-base."""

import pathlib
from typing import Iterator, NamedTuple

FOLDER = pathlib.Path("/usr/share/wordnet")


class Definition(NamedTuple):
    topic: int  # the number of its lexicographer file
    word: str
    text: str


def definitions() -> Iterator[Definition]:
    if not FOLDER.is_dir():
        raise RuntimeError("%s is missing: run `ops/install bench`" % FOLDER)
    for part in ("noun", "verb", "adj", "adv"):
        for line in (FOLDER / ("data." + part)).read_text(encoding="latin-1").splitlines():
            if not line.startswith(" "):  # The licence is indented.
                head, text = line.split("|", 1)
                fields = head.split()
                yield Definition(int(fields[1]), fields[4], text.strip())
