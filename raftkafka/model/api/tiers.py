"""AlterTiers, with which leaders commit what they have uploaded or deleted."""

from __future__ import annotations

from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ErrorCode
from raftkafka.model.fields import BrokerId
from raftkafka.model.frozen import frozen
from raftkafka.model.tiers import HeadChange


@frozen
class AlterTiers(Request):
    """A broker asks the controller to change the heads of tiered partitions that it leads. Only that broker may send it."""

    api_key: ClassVar[int] = 10_023

    broker_id: BrokerId
    changes: tuple[HeadChange, ...]


@frozen
class AlterTiersResponse(Response):
    """The metadata shows which changes were made. KAFKA_STORAGE_ERROR means that new manifests were left out, because
    the controller has not confirmed that the cluster owns its objects.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
