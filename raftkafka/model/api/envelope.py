"""Envelope (key 58): a client's request on its way from a broker to the controller (KIP-590)."""

from __future__ import annotations

from dataclasses import field
from enum import IntEnum
from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, Int16
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen


class Metering(IntEnum):
    """How the quota `controller_mutation_rate` applies to the enclosed request."""

    NONE = 0
    PERMISSIVE = 1
    STRICT = 2


@frozen
class Envelope(Request["EnvelopeResponse"]):
    """Only nodes may send this request. The controller checks the rights of the user against the metadata that it changes.

    `principal` is the name of the user, followed by its other spellings. `request_data` is the CBOR array `[body,
    records]` of a request with the key `request_api_key`.

    An error frame with SECURITY_DISABLED means that the controller has no authorizer, and cannot check rights.
    The broker then checks them itself and sends the permitted part without an envelope.

    `metering` and `client_id` let the controller apply the client's quota. Such a request always
    needs an envelope, so `skips_rights` marks one that the broker would otherwise send without it.
    """

    api_key: ClassVar[int] = 58
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    principal: tuple[str, ...]
    client_host: str
    listener: str
    request_api_key: Int16
    request_data: bytes = field(repr=False)
    metering: Annotated[Metering, LAST_UNLESS_DEFAULT] = Metering.NONE
    client_id: Annotated[str, LAST_UNLESS_DEFAULT] = ""
    skips_rights: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class EnvelopeResponse(Response):
    """Either the error of the whole request, or its response as the CBOR array `[body, records]`."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    response_data: bytes = b""
