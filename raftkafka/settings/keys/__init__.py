"""The keys of `server.properties` that this node acts on: one row per key, in order of precedence.

Where several keys set one field, the one that comes first in the table wins, as in Kafka (`log.retention.ms` over
`.minutes` over `.hours`). Adding a setting is one field in `values` and one row in this package.

The key of a topic config needs no row, because its declaration in `settings/topics/` has the facts. A table may name the
config in `defaults_of`, to list its keys beside related ones. Otherwise they come last.
"""

from typing import Final

from raftkafka.settings.keys import cluster, coordinators, logs, network, node, tiering
from raftkafka.settings.keys.topic_defaults import defaults_of
from raftkafka.settings.topics import TOPIC_CONFIGS

_LISTED: Final = (*node.KEYS, *logs.KEYS, *coordinators.KEYS, *cluster.KEYS, *network.KEYS, *tiering.KEYS)
_LISTED_FIELDS: Final = {key.field for key in _LISTED if key.section == "log"}

KEYS: Final = (*_LISTED, *defaults_of(*[name for name, it in TOPIC_CONFIGS.items() if it.field not in _LISTED_FIELDS]))
BY_NAME: Final = {key.name: key for key in KEYS}
if len(BY_NAME) < len(KEYS):
    raise ValueError(f"keys are declared twice: {[key.name for key in KEYS if BY_NAME[key.name] is not key]}")
