"""The configs that restored topics get. Layer 1, pure.

A topic inherits its retention from its cluster's defaults. With another cluster's defaults, restored records could be
deleted as soon as their topic opens. So a restore point notes these defaults, and a restore sets those that differ on the
topics. `saved` is always the image in a restore point, and `image` that of this cluster.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.links import follows
from raftkafka.metadata.topic_configs import TOPIC_CONFIGS
from raftkafka.model.features import TIERING
from raftkafka.model.settings.dynamic import overlaid
from raftkafka.model.settings.keys import BY_NAME
from raftkafka.model.settings.values import Settings

_RETENTION_CONFIGS: Final = ("cleanup.policy", "retention.bytes", "retention.ms")


def with_defaults(image: Image, settings: Settings) -> Image:
    """The image for a restore point. Its cluster-wide configs also have the defaults, under the names of topic configs."""
    configs = image.broker_configs.get(ALL_BROKERS, {})
    defaults = _retention_defaults(overlaid(settings, configs))
    return replace(image, broker_configs={ALL_BROKERS: {**configs, **defaults}})


def cluster_configs(image: Image) -> dict[str, str]:
    """The cluster-wide broker configs, without the entries that `with_defaults` adds."""
    configs = image.broker_configs.get(ALL_BROKERS, {})
    return {name: value for name, value in configs.items() if name not in _RETENTION_CONFIGS}


def inherited(image: Image, settings: Settings, saved: Image, *, is_whole_cluster: bool) -> dict[str, str]:
    """The defaults that the saved topics had, and would not have here after the restore."""
    configs_afterwards = cluster_configs(image)
    if is_whole_cluster:
        # Such a restore also adds the cluster-wide configs that are not set here.
        configs_afterwards = {**cluster_configs(saved), **configs_afterwards}
    ours = _retention_defaults(overlaid(settings, configs_afterwards))
    theirs = saved.broker_configs.get(ALL_BROKERS, {})
    return {name: theirs[name] for name, value in ours.items() if name in theirs and theirs[name] != value}


def configs_for(image: Image, settings: Settings, name: str, saved_configs: Mapping[str, str]) -> dict[str, str]:
    """The configs of the restored topic `name`. Those that name brokers go, and those of tiering if it is impossible here."""
    configs = {key: value for key, value in saved_configs.items() if follows(key)}
    if why_not_tiered(image, settings, name, configs) is None:
        return configs
    of_tiering = {key for key, config in TOPIC_CONFIGS.items() if config.since_level == TIERING}
    return {key: value for key, value in configs.items() if key not in of_tiering}


def _retention_defaults(settings: Settings) -> dict[str, str]:
    defaults = {}
    for name in _RETENTION_CONFIGS:
        broker_key = BY_NAME[TOPIC_CONFIGS[name].broker_keys[0]]
        defaults[name] = str(broker_key.value_in(settings))
    return defaults
