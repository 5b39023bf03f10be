"""The kinds of rules: for the cluster, for one group, and for each row of a request.

A rule passes the authorized rows on and adds errors for the others to the response. Invariant: a row is passed on only
if the client has the right to its name. Rights belong to names and an id never changes its name, so the check holds
however long the handler waits.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from operator import attrgetter
from typing import Any, Final

from raftkafka.broker.responses.partial_refusals import Proceed, after, refuse_rows
from raftkafka.broker.responses.pending import Outcome
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.hidden_names import without_hidden_names
from raftkafka.metadata.image import Image
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import TopicId
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.schedules import target_of
from raftkafka.model.slices import sliced_rows
from raftkafka.model.topics import absent_name
from raftkafka.settings.values import Settings

ERRORS: Final[dict[int, ErrorCode]] = {
    AclResourceType.TOPIC: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    AclResourceType.GROUP: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    AclResourceType.CLUSTER: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    AclResourceType.TRANSACTIONAL_ID: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}
_NONE: Final = ErrorCode.NONE
_TOPIC: Final = AclResourceType.TOPIC
_DESCRIBE: Final = AclOperation.DESCRIBE
_TOPIC_ID_OF: Final = attrgetter("topic_id")


@frozen
class Access:
    """One request of one client, and the image that it acts on."""

    authorizer: Authorizer
    image: Image
    settings: Settings
    context: RequestContext
    api: str

    def may(self, operation: int, resource_type: int, name: str) -> bool:
        """Check without writing to the audit log. Used to filter responses."""
        return self.authorizer.allows(self.context, operation, resource_type, name)

    def why_not(self, operation: int, resource_type: int, name: str) -> ErrorCode:
        """The error code, or NONE if the operation is allowed."""
        if self.may(operation, resource_type, name):
            return _NONE
        self.authorizer.refused(self.context, operation, resource_type, name, api=self.api)
        return ERRORS[resource_type]

    def topic_name(self, topic_id: TopicId) -> str | None:
        topic = self.image.topics.get(topic_id)
        return absent_name(topic_id) if topic is None else topic.name

    def why_not_topic(self, operation: int, topic_id: TopicId) -> ErrorCode:
        """An unknown id is refused, because its topic may appear before the handler acts."""
        name = self.topic_name(topic_id)
        if name is None:
            return ErrorCode.UNKNOWN_TOPIC_ID
        code = self.why_not(operation, _TOPIC, name)
        if code is _NONE and (target := self._reached(operation, topic_id)):
            return self.why_not(operation, _TOPIC, target)
        return code

    def is_hidden(self, topic_id: TopicId) -> bool:
        """Whether the topic exists, and the client must not learn its name."""
        topic = self.image.topics.get(topic_id)
        return topic is not None and not self.may(_DESCRIBE, _TOPIC, topic.name)

    def may_all(self, operation: int, rows: Iterable[Any]) -> bool:
        """Whether the operation and DESCRIBE are allowed on the topic of each row. It asks once for each. May pause."""
        for topic_id in sliced_rows([*dict.fromkeys(map(_TOPIC_ID_OF, rows))]):
            name = self.topic_name(topic_id)
            if name is None or not self.authorizer.allows(self.context, operation, _TOPIC, name):
                return False
            if operation != _DESCRIBE and not self.authorizer.allows(self.context, _DESCRIBE, _TOPIC, name):
                return False
            if (target := self._reached(operation, topic_id)) and not self.may(operation, _TOPIC, target):
                return False
        return True

    def _reached(self, operation: int, topic_id: TopicId) -> str:
        """A write to a schedule is also a write to its target (D5). Returns that topic, or ""."""
        topic = self.image.topics.get(topic_id) if operation == AclOperation.WRITE else None
        return "" if topic is None else target_of(topic.configs)

    def demand(self, operation: int, resource_type: int = AclResourceType.CLUSTER, name: str = CLUSTER_NAME) -> None:
        """Raises ApiError if the operation is not allowed."""
        code = self.why_not(operation, resource_type, name)
        if code is not _NONE:
            raise ApiError(code, SENTENCES[code])


SENTENCES: Final = {
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: "Topic authorization failed.",
    ErrorCode.GROUP_AUTHORIZATION_FAILED: "Group authorization failed.",
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: "Cluster authorization failed.",
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED: "Transactional Id authorization failed.",
}

Rule = Callable[[Access, Any, Proceed], Outcome]


def unrestricted(access: Access, request: Any, proceed: Proceed) -> Outcome:
    """The API needs no right, or its facts say that only nodes may send it."""
    return proceed(request)


def in_handler(access: Access, request: Any, proceed: Proceed) -> Outcome:
    """The API is served as a table, and its handler asks `permits.Permits`."""
    return proceed(request)


def at_controller(access: Access, request: Any, proceed: Proceed) -> Outcome:
    """The handler only forwards the request, and the controller applies the API's row of `CONTROLLER_RULES`."""
    return proceed(request)


def on_cluster(operation: AclOperation, *, in_every_row: bool = False) -> Rule:
    """`in_every_row` is for APIs in which Kafka refuses the request and also each row."""

    def check(access: Access, request: Any, proceed: Proceed) -> Outcome:
        if not in_every_row:
            access.demand(operation)
            return proceed(request)
        code = access.why_not(operation, AclResourceType.CLUSTER, CLUSTER_NAME)
        return proceed(request) if code is _NONE else request.refusal(code, SENTENCES[code], in_every_row=True)

    return check


def on_group(operation: AclOperation) -> Rule:
    """For single-group requests whose response has a top-level error code."""

    def check(access: Access, request: Any, proceed: Proceed) -> Outcome:
        code = access.why_not(operation, AclResourceType.GROUP, request.group_id)
        return proceed(request) if code is _NONE else request.refusal(code)

    return check


def on_each(why_not: Callable[[Access, Any], ErrorCode]) -> Rule:
    """For requests with rows that are answered one by one, in their order."""

    def check(access: Access, request: Any, proceed: Proceed) -> Outcome:
        return refuse_rows(request, proceed, partial(why_not, access))

    return check


def topic_rows(operation: AclOperation, *, if_unknown: ErrorCode = ErrorCode.UNKNOWN_TOPIC_ID) -> Rule:
    """Rows that name a partition by the id of its topic. `if_unknown` is the error for an id that names no topic."""

    def why_not(access: Access, row: Any) -> ErrorCode:
        code = access.why_not_topic(operation, row.topic_id)
        return if_unknown if code is ErrorCode.UNKNOWN_TOPIC_ID else code

    by_row = on_each(why_not)

    def check(access: Access, request: Any, proceed: Proceed) -> Outcome:
        if access.may_all(operation, request.partitions):
            return proceed(request)
        return after(by_row(access, request, proceed), partial(without_hidden_names, access.is_hidden))

    return check
