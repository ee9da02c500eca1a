"""A Redis server that fills a data folder."""

import launcher


class Peer(launcher.Server):
    """Debian's redis-server on a folder. Its log is kept outside the folder."""

    def __init__(self, folder, *words):
        folder.mkdir(parents=True, exist_ok=True)
        super().__init__("redis-server", folder.with_name(folder.name + "-peer"), dir=folder)
        self.words = words

    def command(self):
        return [*super().command(), *self.words]
