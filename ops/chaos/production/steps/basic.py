"""The short faults of the other campaigns, alone, in pairs and during a slot migration."""

from faults import catalogue
from needs import Need
from production.plugins import BASIC, OPERATOR, Step

_NAMES = [*catalogue.KINDS["mixes"], *catalogue.KINDS["partial"], "tls-restart", "reshard"]
# The checks allow no loss, so one copy of each shard keeps its power.
STEPS = [Step(one.name, OPERATOR if one.name.startswith("reshard") else BASIC, one.about, one.act, one.needs)
         for one in map(catalogue.FAULTS.__getitem__, _NAMES) if Need.UNPLUG_ALL not in one.needs]
