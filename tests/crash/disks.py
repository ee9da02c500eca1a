"""A disk that fails on request."""

import faulty_disk


class Disk(faulty_disk.Disk):
    """The folder of a node under libfaulty_disk.so, and what is wrong with it."""

    def __init__(self, folder, library):
        self.data = folder / "data"
        self.data.mkdir()
        super().__init__(library, self.data, folder / "control")
