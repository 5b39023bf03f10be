"""The configs that restored topics get. Pure.

A topic inherits its retention from its cluster's defaults. With another cluster's defaults, restored records could be
deleted as soon as their topic opens. So a restore point notes these defaults, and a restore sets those that keep more on
the topics. `saved` is always the image in a restore point, and `image` that of this cluster.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from raftkafka.metadata.applying.configs import with_effect
from raftkafka.metadata.decide.schedules import for_copy
from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.links import follows
from raftkafka.metadata.topic_configs import check_level, spelled
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.takeover import CONFIG as TAKEOVER_CONFIG
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.settings.dynamic import overlaid
from raftkafka.settings.topics import TIERING_CONFIGS, broker_value
from raftkafka.settings.values import Settings

_RETENTION_CONFIGS: Final = ("cleanup.policy", "retention.bytes", "retention.ms")


def with_defaults(image: Image, settings: Settings) -> Image:
    """The image for a restore point. Its cluster-wide configs also have the defaults, under the names of topic configs."""
    configs = image.broker_configs.get(ALL_BROKERS, {})
    defaults = _retention_defaults(overlaid(settings, configs))
    return replace(image, broker_configs={ALL_BROKERS: {**configs, **defaults}})


def cluster_configs(image: Image) -> dict[str, str]:
    """The cluster-wide broker configs, without the entries that `with_defaults` adds, and those that nothing reads.

    The order of a takeover is left out too, because it is meant only for the cluster that got it.
    """
    configs = with_effect(image.broker_configs.get(ALL_BROKERS, {}))
    return {name: value for name, value in configs.items() if name not in (*_RETENTION_CONFIGS, TAKEOVER_CONFIG)}


def defaults_afterwards(image: Image, settings: Settings, saved: Image, *, is_whole_cluster: bool) -> dict[str, str]:
    """This cluster's defaults of retention after the restore."""
    configs_afterwards = cluster_configs(image)
    if is_whole_cluster:
        # Such a restore also adds the cluster-wide configs that are not set here.
        configs_afterwards = {**cluster_configs(saved), **configs_afterwards}
    return _retention_defaults(overlaid(settings, configs_afterwards))


def inherited(image: Image, settings: Settings, saved: Image, *, is_whole_cluster: bool) -> dict[str, str]:
    """The defaults that the saved topics had, where those of this cluster would delete more.

    A shorter retention is not inherited, because it may be the mistake that the restore is to undo.
    """
    ours = defaults_afterwards(image, settings, saved, is_whole_cluster=is_whole_cluster)
    theirs = saved.broker_configs.get(ALL_BROKERS, {})
    return {name: theirs[name] for name in ours if name in theirs and _deletes_more(name, ours[name], theirs[name])}


def _deletes_more(name: str, ours: str, theirs: str) -> bool:
    if name == "cleanup.policy":
        return any(policy in ours and policy not in theirs for policy in ("compact", "delete"))
    if int(ours) < 0:
        return False
    return int(theirs) < 0 or int(theirs) > int(ours)


def configs_for(
    image: Image,
    settings: Settings,
    name: str,
    saved_configs: Mapping[str, str],
    *,
    overrides: Mapping[str, str] | None = None,
    is_renamed: bool = False,
) -> dict[str, str]:
    """The configs of the restored topic `name`. The operator's valid `overrides` apply to all but the registry's topic.

    Raises ApiError if they conflict with the topic's tiering, or need a higher feature level.
    """
    check_level({**saved_configs, **(overrides or {})}, image.feature_level)
    configs = _applicable(image, settings, name, saved_configs)
    if not overrides or name == SCHEMAS_TOPIC:
        return for_copy(configs, is_renamed=is_renamed)
    configs = for_copy(configs | spelled(overrides), is_renamed=is_renamed)
    why = why_not_tiered(image, settings, name, configs)
    if why is not None:
        raise ApiError(ErrorCode.INVALID_CONFIG, f"--config does not suit topic {name!r}: {why}")
    return configs


def _applicable(image: Image, settings: Settings, name: str, saved_configs: Mapping[str, str]) -> dict[str, str]:
    """The configs that name brokers go, and those of tiering if it is impossible here."""
    configs = {key: value for key, value in saved_configs.items() if follows(key)}
    if why_not_tiered(image, settings, name, configs) is None:
        return configs
    return {key: value for key, value in configs.items() if key not in TIERING_CONFIGS}


def _retention_defaults(settings: Settings) -> dict[str, str]:
    return {name: broker_value(settings.log, name) for name in _RETENTION_CONFIGS}
