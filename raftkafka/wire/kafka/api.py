"""Translates a Kafka request into our request, and our response into Kafka's.

Kafka names topics where our requests use ids, and many of its messages have changed shape between versions.
Where the shapes agree, a layout over our value classes is enough; elsewhere `asks` and `answers` translate.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cache
from itertools import islice
from typing import Any, Final, Protocol

from raftkafka.model.api import Request
from raftkafka.model.encoding.kafka_types import FlexibleReader, Reader, copied
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, TopicId
from raftkafka.model.rights import CLUSTER_NAME, AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.model.topics import absent_id
from raftkafka.wire.kafka.layout import NEVER, Form, Read, Structure, Write, replaced_in
from raftkafka.wire.kafka.readers import reader_of
from raftkafka.wire.kafka.writers import writer_of

UNKNOWN_TOPIC_ID_AS_NAME: Final = (ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NEVER)
"""Clients that use names do not know topic ids."""


class TopicNames(Protocol):
    """The current topics, brokers and metadata level of this node."""

    @property
    def feature_level(self) -> int: ...

    def topic_id(self, name: str) -> TopicId | None: ...

    def topic_name(self, topic_id: TopicId) -> str | None: ...

    def address(self, node_id: NodeId, listener: str) -> tuple[str, int, str | None] | None:
        """Host, port and rack at which clients of `listener` reach a broker."""
        ...

    def allowed(self, resource_type: AclResourceType, name: str = CLUSTER_NAME) -> int:
        """The operations that the client may carry out, as Kafka's bit field."""
        ...


def _asked(asked: Any, names: TopicNames, version: int) -> Any:
    return asked


def _answered(asked: Any, response: Any, names: TopicNames, version: int) -> Any:
    return response


def without_rows(asked: Any, error: ApiError) -> Any:
    """The `refuse` of an API whose clients get a response without any row, and so without the error."""
    return {}


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)  # each request finds its codecs by the hash
class Api:
    """One API in versions `low` to `high`; `flexible` is the first flexible version.

    `asks` converts the decoded request (`asked`) into our request. `answers` converts our response into the value
    that the response layout writes. `refuse` does so for an error, and is needed only if the layout has no top-level error
    code and cannot write the request's own refusal. Each entry of `errors` is a code that older versions lack, its
    substitute, and the last version that needs the substitute.
    """

    low: int
    high: int
    flexible: int
    request: Structure
    response: Structure
    asks: Callable[[Any, TopicNames, int], Request] = _asked
    answers: Callable[[Any, Any, TopicNames, int], Any] = _answered
    refuse: Callable[[Any, ApiError], Any] | None = None
    errors: tuple[tuple[ErrorCode, ErrorCode, int], ...] = ()

    def is_flexible(self, version: int) -> bool:
        return version >= self.flexible

    def refusal(self, asked: Any, request: Request, error: ApiError) -> Any:
        """The value that the response layout writes if the whole request is refused. May pause."""
        if self.refuse is not None:
            return self.refuse(asked, error)
        if any(each.name == "error_code" for each in self.response.fields):
            return {"error_code": error.code, "error_message": error.message}
        return request.refusal(error.code, error.message)


def body_reader(rest: memoryview, version: int, flexible: bool, elements_max: int) -> Reader:
    """A reader at the body of a request. `rest` is what follows the client id. May pause."""
    if not flexible:
        return Reader(copied(rest), version, elements_max=elements_max)
    given = FlexibleReader(copied(rest), version, elements_max=elements_max)
    given.end_of_structure()  # tagged fields of the header
    return given


@cache
def request_reader(api: Api, version: int) -> Read:
    return reader_of(api.request, Form(version=version, flexible=api.is_flexible(version)))


@cache
def response_writer(api: Api, version: int) -> Write:
    errors = replaced_in(api.errors, version)
    return writer_of(api.response, Form(version=version, flexible=api.is_flexible(version), errors=errors))


def resolve(topics: Iterable[dict[str, Any]], names: TopicNames) -> None:
    """Add an id to each requested topic, to match the response with it. A missing topic has an `absent_id`, so that the
    rights to its name are checked like those to any other.
    """
    for topic in sliced(topics):
        topic["topic_id"] = names.topic_id(topic["name"]) or absent_id(topic["name"])


def regroup(topics: Iterable[dict[str, Any]], answered: Iterable[Any]) -> tuple[dict[str, Any], ...]:
    """The partitions of a response, which has one for each of the request and in its order, topic by topic."""
    answers = iter(answered)
    return tuple(
        [{**topic, "partitions": tuple(islice(answers, len(topic["partitions"])))} for topic in sliced(topics)]
    )
