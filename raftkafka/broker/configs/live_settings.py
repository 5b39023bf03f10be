"""This node's effective settings: its file, overridden by the dynamic configs in the metadata (KIP-226).

Created before its readers, so that it is the first subscriber to get a new image.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import replace

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.decide.sized_defaults import follows_min_insync
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.settings.dynamic import overlaid
from raftkafka.settings.values import LogSettings, NetworkSettings, ReplicaSettings, Settings, ShareGroupSettings

_log = logging.getLogger("raftkafka.settings")


class LiveSettings:
    """Do not cache `log`, `replica`, `network` and `share`. `on_change` is called after they change, before other
    subscribers get the image.
    """

    def __init__(self, settings: Settings, store: MetadataStore) -> None:
        self.file = settings
        """The settings that the node started with."""
        self.log: LogSettings = settings.log
        self.replica: ReplicaSettings = settings.replica
        self.network: NetworkSettings = settings.network
        self.share: ShareGroupSettings = settings.groups.share
        self.on_change: list[Callable[[], None]] = []
        store.subscribe(self._on_change)

    def _on_change(self, image: Image, changes: Changes) -> None:
        if not (changes.broker_configs or changes.cluster):
            return
        of_all, own = image.broker_configs.get(ALL_BROKERS, {}), image.broker_configs.get(self.file.node_id, {})
        settings = overlaid(self.file, {**of_all, **own})
        if follows_min_insync(self.file):
            log = replace(settings.log, min_insync_replicas=image.defaults.min_insync_replicas)
            settings = replace(settings, log=log)
        sections = settings.log, settings.replica, settings.network, settings.groups.share
        if sections == (self.log, self.replica, self.network, self.share):
            return
        _log.info("dynamic configs in force: %s", ", ".join(f"{k}={v}" for k, v in {**of_all, **own}.items()) or "none")
        self.log, self.replica, self.network, self.share = sections
        for tell in self.on_change:
            tell()
