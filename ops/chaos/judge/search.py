"""Every answer of a search must agree with the history of the documents.

The number of a write determines all fields of its document, and every fifth write deletes it. An answer is therefore
a read of every document: a hit names its write, and a missing document must have been at a write that does not match.
Each document is judged by itself, because the shards of a cluster answer at different moments.
"""

import dataclasses
import struct
from typing import Any, Callable

from judge.history import Finding, Outcome, Read, Register

WRONG_ANSWER = "wrong search result"
INDEX_DIFFERS = "index differs"
FAILS = "search fails"
DOCUMENTS = 48  # in each index, at most
WORDS = ("walking", "singing", "painting")


def exists(number: int) -> bool:
    return number % 5 != 0


def fields_of(number: int) -> dict[str, Any]:
    """No two writes of a document have the same vector, so the graph keeps changing."""
    return {"number": number, "rest": number % 4, "tag": "t%d" % (number % 2), "text": WORDS[number % 3],
            "vector": [number % 3, 1 / (number + 1)]}


def packed(vector: list[float]) -> bytes:
    return struct.pack("<2f", *vector)


@dataclasses.dataclass(frozen=True)
class Query:
    text: str  # $origin is the zero vector
    selects: Callable[[int], bool]  # by the number of a write

    def matches(self, number: int) -> bool:
        return exists(number) and self.selects(number)


EVERYTHING = Query("*", lambda number: True)
QUERIES = (
    EVERYTHING,
    Query("@tag:{t1}", lambda number: number % 2 == 1),
    Query("@rest:[1 2]", lambda number: number % 4 in (1, 2)),
    Query("sings", lambda number: number % 3 == 1),
    Query("-pain*", lambda number: number % 3 != 2),
    Query("@vector:[VECTOR_RANGE 2 $origin]", lambda number: number % 3 < 2),
    Query("@tag:{t0}=>[KNN %d @vector $origin]" % DOCUMENTS, lambda number: number % 2 == 0))


@dataclasses.dataclass(frozen=True)
class Answer:
    query: Query
    total: int
    hits: list[tuple[str, int]]  # each key with the number of its write

    def contradiction(self, documents: list[Register]) -> Finding | None:
        """Checks what must hold on any copy, however stale it is."""
        keys = {document.key for document in documents}
        valid = {key for key, number in self.hits if key in keys and self.query.matches(number)}
        if self.total == len(self.hits) == len(valid):
            return None
        return Finding(WRONG_ANSWER, "", "%s returned a total of %d, and %s" % (self.query.text, self.total, self.hits))

    def difference(self, stored: dict[str, int]) -> str:
        """Compares it with the writes that the keys had at the same moment."""
        expected = sorted((key, number) for key, number in stored.items() if self.query.matches(number))
        if (self.total, sorted(self.hits)) == (len(expected), expected):
            return ""
        return "%s returned %d: %s, but the keys are %s" % (self.query.text, self.total, sorted(self.hits), expected)

    def write_seen(self, document: Register, ended: float) -> int:
        """For a missing document, returns the write that explains this best, or 0 if none does."""
        if (number := dict(self.hits).get(document.key)) is not None:
            return number
        possible = [write for write in document.writes if write.began <= ended
                    and write.outcome is not Outcome.REFUSED and not self.query.matches(write.number)]
        # An unanswered write may take effect at any later time.
        best = max(possible, key=lambda write: (write.outcome is Outcome.UNKNOWN, write.number), default=None)
        return best.number if best else 0

    def judge(self, documents: list[Register], began: float, ended: float) -> list[Finding]:
        """Checks an answer of the primaries, after the writers have stopped."""
        found = (one.judge_read(Read(one.key, began, ended, self.write_seen(one, ended))) for one in documents)
        return [dataclasses.replace(one, words="%s, by the query %s" % (one.words, self.query.text))
                for one in found if one]
