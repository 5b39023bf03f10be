"""Logs the configs that a request sets although they have no effect, or would stop uploads.

Kafka's responses have no field for a warning, so the controller's log is the only place to tell its clients' operators.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping

from raftkafka.broker.jobs.problems import loop_time
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.ignored_configs import remarks
from raftkafka.metadata.late_uploads import upload_remarks
from raftkafka.model.api.configs import AlterOperation, IncrementalAlterConfigs, ResourceType
from raftkafka.model.api.topics import CreateTopics
from raftkafka.model.limited_log import LimitedLog
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.controller")


class IgnoredConfigsLog:
    """Its methods run during a decision, so they see only the rows that the caller may change. They may pause."""

    def __init__(self) -> None:
        self._lines = LimitedLog(_log)

    def created(self, request: CreateTopics, decision: Decision) -> None:
        for topic in sliced(request.topics if decision.commands else ()):
            self._note(ResourceType.TOPIC, topic.name, dict(sliced(topic.configs)))

    def altered(self, request: IncrementalAlterConfigs) -> None:
        for each in sliced(() if request.validate_only else request.resources):
            written = (config for config in sliced(each.configs) if config.operation != AlterOperation.DELETE)
            self._note(each.resource_type, each.resource_name, {config.name: config.value for config in written})

    def _note(self, resource_type: int, resource: str, configs: Mapping[str, str | None]) -> None:
        found = remarks(resource_type, sliced(configs))
        if resource_type in (ResourceType.TOPIC, ResourceType.BROKER):
            found += upload_remarks(configs)
        for remark in sliced(found):
            kind = ResourceType(resource_type).name.lower()
            self._lines.write(logging.WARNING, f"{kind} '{resource[:255]}': {remark}", now=loop_time())
