"""Which acknowledged writes a fault may cost, given how the servers are configured."""

import dataclasses
import enum


class Gone(enum.Flag):
    """What a fault destroys."""

    NOTHING = 0
    UNREPLICATED = enum.auto()  # A replica replaces its primary: writes that no replica had.
    UNSYNCED = enum.auto()  # A whole group dies: writes that no disk had.
    MEMORY = enum.auto()  # A primary dies and keeps its role: writes that neither its disk nor a replica had.
    UNCONFIRMED = enum.auto()  # A replica replaces a primary that had stopped waiting for it: writes since then.
    EMPTIED = enum.auto()  # A primary restarts without its data, and answers reads until a replica takes over.
    UNCOMMON = enum.auto()  # Any copy may be the one that continues: writes that some copy lacked.


@dataclasses.dataclass(frozen=True)
class Promise:
    """Where a write is when it is acknowledged."""

    on_disk: bool
    on_replica: bool  # unless the primary has stopped waiting for its replicas
    replica_required: bool = False  # the primary never stops waiting

    def may_lose_replicated(self, gone: Gone) -> bool:
        return Gone.UNSYNCED in gone and not self.on_disk

    def excuse(self, gone: Gone) -> str:
        """The writes that may be lost, in words; "" if none may."""
        if self.may_lose_replicated(gone):
            return "writes that no disk had"
        if not self.on_replica and (Gone.UNREPLICATED in gone or Gone.MEMORY in gone and not self.on_disk):
            return "writes that no replica had"
        if Gone.UNCONFIRMED in gone and not self.replica_required:
            return "writes acknowledged while no replica was reachable"
        return ""
