"""The short faults of the other campaigns, alone, in pairs and during a slot migration."""

from faults import catalogue
from production.plugins import BASIC, Step

_NAMES = [*catalogue.KINDS["mixes"], *catalogue.KINDS["partial"], "tls-restart"]
STEPS = [Step(one.name, BASIC, one.about, one.act, one.needs) for one in map(catalogue.FAULTS.__getitem__, _NAMES)]
