"""Transactions and scripts that span slots and databases are all or nothing.

Each write appends its number to several keys, which must therefore always be equal. Nothing is overwritten, so a
partial write remains visible until the end. No fault and no commit mode excuses one.
"""

from typing import Sequence

from judge.history import Finding, Journal, Verdict


class Span(Journal):
    """`parts`: the database and name of each key. `kind`: the finding if they differ."""

    def __init__(self, key: str, parts: Sequence[tuple[int, str]], kind: str) -> None:
        super().__init__(key)
        self.parts, self.kind = parts, kind
        self._reads = 0
        self._partial_read = ""  # the first one

    def add_read(self, node: str, lengths: Sequence[int]) -> None:
        """The lengths of all keys, read in one step from any copy, however stale. One thread."""
        self._reads += 1
        if len(set(lengths)) > 1 and not self._partial_read:
            self._partial_read = "one read from %s returned the lengths %s" % (node, ", ".join(map(str, lengths)))

    def judge(self, final: Sequence[bytes | None], verdict: Verdict) -> None:
        """Adds to the verdict, after the clients have stopped."""
        verdict.count_writes(self.writes)
        verdict.reads += self._reads
        if len(set(final)) > 1:
            verdict.findings.append(Finding(self.kind, self.key, self._difference(final)))
        elif self._partial_read:
            verdict.findings.append(Finding(self.kind, self.key, self._partial_read))
        finding, lost, _ = self.judge_final_value(final[0])
        verdict.lost += lost
        if finding:
            verdict.findings.append(finding)

    def _difference(self, final: Sequence[bytes | None]) -> str:
        held = [set((value or b"").split(b";")) for value in final]
        for (database, name), numbers in zip(self.parts, held):
            if missing := set.union(*held) - numbers:
                return "write %s is missing from %s in database %d" % (
                    min(missing).decode(errors="replace"), name, database)
        return "its keys have the same writes, but in a different order or number"
