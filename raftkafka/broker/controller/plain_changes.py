"""The requests that a pure function decides from the image and this node's settings alone."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from raftkafka.broker.controller.ignored_configs import IgnoredConfigsLog
from raftkafka.broker.controller.service import Decided, Routes, Service
from raftkafka.metadata.decide import (
    Decision,
    acls,
    configs,
    features,
    producers,
    quotas,
    schemas,
    scopes,
    tiers,
    upkeep,
    users,
)
from raftkafka.metadata.image import Image
from raftkafka.model.api import Request
from raftkafka.model.api.acls import CreateAcls, DeleteAcls
from raftkafka.model.api.configs import IncrementalAlterConfigs
from raftkafka.model.api.features import UpdateFeatures
from raftkafka.model.api.producers import AllocateProducerIds
from raftkafka.model.api.quotas import AlterClientQuotas
from raftkafka.model.api.registry import DeleteSchemas
from raftkafka.model.api.scopes import SyncScopes
from raftkafka.model.api.scram import AlterUserScramCredentials
from raftkafka.model.api.tiers import AlterTiers
from raftkafka.model.api.upkeep import SetMachine
from raftkafka.model.features import FeatureRange
from raftkafka.settings.values import Settings

NO_STORE: Final = "the controller has no object.store.url"


class PlainChanges(Service):
    """A table of routes without any work of its own. `known_features` are the levels that this node supports."""

    def __init__(self, *, settings: Settings, known_features: FeatureRange) -> None:
        self._settings = settings
        self._known_features = known_features
        self._ignored = IgnoredConfigsLog()

    def routes(self) -> Routes:
        decisions: dict[type[Request], Callable[[Image, Any], Decision]] = {
            AllocateProducerIds: producers.decide_allocate_producer_ids,
            AlterClientQuotas: quotas.decide_alter_quotas,
            # A node with an object store replaces this route.
            AlterTiers: partial(tiers.decide_alter_tiers, why_not_owner=NO_STORE),
            AlterUserScramCredentials: users.decide_alter_users,
            CreateAcls: acls.decide_create_acls,
            DeleteAcls: acls.decide_delete_acls,
            DeleteSchemas: partial(
                schemas.decide_delete_schemas, delete_topic_enable=self._settings.delete_topic_enable
            ),
            IncrementalAlterConfigs: self._alter_configs,
            SetMachine: upkeep.decide_set_machine,
            SyncScopes: scopes.decide_sync_scopes,
            UpdateFeatures: partial(features.decide_update_features, known=self._known_features),
        }
        return {kind: Decided(decide=decide) for kind, decide in decisions.items()}

    def _alter_configs(self, image: Image, request: IncrementalAlterConfigs) -> Decision:
        self._ignored.altered(request)
        return configs.decide_alter_configs(image, request, settings=self._settings)
