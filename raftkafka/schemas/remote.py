"""Another schema registry, which the operator has named; implements `ports.registry.Registry`. Layer 4."""

from __future__ import annotations

from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.settings.values import Settings
from raftkafka.ports.registry import SubjectRights
from raftkafka.schemas.errors import Code, RegistryError, refusal
from raftkafka.schemas.transport import http_transport as http_transport


class RemoteRegistry:
    def __init__(self, settings: Settings) -> None:
        self._url = settings.schema_registry_url

    async def answer(self, request: AskRegistry, rights: SubjectRights) -> AskRegistryResponse:
        return refusal(RegistryError(Code.FORWARDING_FAILED, "The other registry cannot be reached"))
