"""The real rules and authorizer in front of a handler that only notes what reaches it."""

from __future__ import annotations

import dataclasses
from functools import cache, partial
from types import SimpleNamespace
from typing import Any, NamedTuple

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.changes import ChangeRights
from raftkafka.handlers.authorization.commits import CommitRights
from raftkafka.handlers.authorization.dispatch import AuthorizedDispatch
from raftkafka.handlers.authorization.permits import Permits
from raftkafka.handlers.authorization.reading import ReadRights
from raftkafka.metadata.command_codec import encode
from raftkafka.metadata.commands import CreateTopic, InitializeCluster, RegisterBroker, UnfenceBroker
from raftkafka.model import commit_table, fetch_table
from raftkafka.model.acl_table import AclTable
from raftkafka.model.api import response_of
from raftkafka.model.api.broker_lifecycle import ListenerEndpoint
from raftkafka.model.api.cluster import Metadata, TopicMetadata
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetFetch, OffsetFetchGroupResponse
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.produce import Produce
from raftkafka.model.api.share_groups import DescribedShareOffsetsGroup, DescribeShareGroupOffsets
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.record import produce_table
from raftkafka.record.framing import has_transactional_batch
from raftkafka.settings.values import AuthorizerSettings, Settings
from tests.support.rights.api_table import TOPICS, id_of
from tests.support.rights.grants import Right

USER, HOST = "ann", "192.0.2.1"
SETTINGS = Settings(auto_create_topics_enable=True)


def caller(user=USER, host=HOST, **fields):
    return RequestContext(listener="SSL", client_address=f"{host}:1", client_host=host, principal=user, **fields)


def errors_in(value):
    """The error codes anywhere in a response, or that of an `ApiError`."""
    if isinstance(value, ErrorCode):
        return {value} if value else set()
    if isinstance(value, tuple | list):
        return set().union(*map(errors_in, value))
    if isinstance(value, ApiError):
        return {value.code}
    # A new topic whose configs are left out has not been refused.
    names = [each for each in getattr(value, "__dataclass_fields__", ()) if each != "topic_config_error_code"]
    return errors_in([getattr(value, each) for each in names]) if names else set()


@cache
def bare(kind, **fields):
    """A request or response whose other required fields are empty."""
    required = [each.name for each in dataclasses.fields(kind) if each.default is each.default_factory]
    return kind(**dict.fromkeys(required, ()) | fields)


@cache
def image():
    store = MetadataStore()
    listeners = (ListenerEndpoint(name="SSL", host="node1", port=9092),)
    store.apply(1, encode([InitializeCluster(cluster_id="cluster", feature_level=SUPPORTED.highest)]))
    store.apply(2, encode([RegisterBroker(node_id=1, incarnation_id=bytes(16), listeners=listeners)]))
    store.apply(3, encode([UnfenceBroker(node_id=1, epoch=2)]))
    created = [CreateTopic(name=each, topic_id=id_of(each), partitions=((1,),), configs={}) for each in TOPICS]
    assert store.apply(4, encode(created)) is ErrorCode.NONE
    return store.image


class NotingAuthorizer(Authorizer):
    """Has these rights of `USER` at `HOST`, and keeps the refusals instead of logging them."""

    def __init__(self, rights, **settings):
        acls = AclTable.of([each.given_to(USER, HOST) for each in rights])
        self.store = SimpleNamespace(
            image=dataclasses.replace(image(), acls=acls), applied_index=1, subscribe=lambda told: None
        )
        super().__init__(settings=AuthorizerSettings(**settings), store=self.store, now=lambda: 0.0)
        self.audited = []

    def refused(self, context, operation, resource_type, name, *, api):
        self.audited.append((Right(AclOperation(operation).name, AclResourceType(resource_type).name, name), api))


class Checked(NamedTuple):
    """`response` may be an `ApiError`. `passed` has the requests that have reached the handler."""

    response: Any
    passed: list
    audited: list[tuple[Right, str]]
    context: RequestContext

    @property
    def errors(self):
        return errors_in(self.response)


def _answer(request):
    kind = response_of(type(request))
    if isinstance(request, Metadata):
        return bare(kind, topics=tuple(TopicMetadata(name=each) for each in request.topics or ()))
    if isinstance(request, DescribeShareGroupOffsets):
        return kind(groups=tuple(DescribedShareOffsetsGroup(group_id=each.group_id) for each in request.groups))
    if isinstance(request, OffsetFetch):
        return kind(groups=tuple(OffsetFetchGroupResponse(group_id=each.group_id) for each in request.groups))
    return bare(kind, error_code=ErrorCode.NONE) if "error_code" in kind.__dataclass_fields__ else bare(kind)


def _in_handler(node, context, request):
    """The handlers of the APIs that are served as tables check the rights themselves."""
    if isinstance(request, OffsetCommit | TxnOffsetCommit):
        return _admit_commit(node, context, request)
    if isinstance(request, Produce):
        return _admit_produce(node, context, request)
    if isinstance(request, Fetch):
        return _admit_fetch(node, context, request)
    return node.handle(request)


def _admit_fetch(node, context, request):
    table, rights = fetch_table.table_of(request), ReadRights(node.permits)
    codes = [rights.why_not_read(context, row) for row in table.rows]
    left = [asked for asked, code in zip(request.partitions, codes, strict=True) if not code]
    node.handle(dataclasses.replace(request, partitions=tuple(left)))
    for row, code in zip(table.rows, codes, strict=True):
        row.fail(code)
    table.entries = table.rows
    return table.response()


def _admit_produce(node, context, request):
    table = produce_table.table_of(request)
    table.has_transactional = any(has_transactional_batch(row.batch, row.start, row.end) for row in table.rows)
    assert node.permits.admit_produce(context, table)
    if left := [sent for sent, row in zip(request.partitions, table.rows, strict=True) if row.refusal is None]:
        node.handle(dataclasses.replace(request, partitions=tuple(left)))
    return table.response()


def _admit_commit(node, context, request):
    table = commit_table.table_of(request)
    if CommitRights(node.permits, node.authorizer.store).admit(context, table):
        left = [asked for asked, topic in zip(request.topics, table.topics, strict=True) if not topic.is_denied]
        node.handle(dataclasses.replace(request, topics=tuple(left)))
    return response_of(type(request))(topics=table.response().topics)


@cache
def _guards(rights, **changed):
    settings = dataclasses.replace(SETTINGS, **changed) if changed else SETTINGS
    authorizer, node = NotingAuthorizer(rights), SimpleNamespace()
    node.authorizer, node.controller = authorizer, ChangeRights(authorizer=authorizer, settings=settings)
    node.permits = Permits(authorizer=authorizer, store=authorizer.store, settings=settings, is_current=lambda: True)
    node.broker = AuthorizedDispatch(
        partial(_in_handler, node),
        routes={},
        authorizer=authorizer,
        store=authorizer.store,
        is_current=lambda: True,
        settings=settings,
    )
    return node


def checked(request, rights, *, at_controller=False, answer=_answer, settings=(), **connection):
    """Apply the rule of the receiving node, or that of the controller. `answer` is a response, or makes one."""
    node = _guards(tuple(rights), **dict(settings))
    passed, context = [], caller(**connection)
    node.authorizer.audited = []

    def handle(left):
        passed.append(left)
        return answer(left) if callable(answer) else answer

    node.handle = handle
    try:
        if at_controller:
            response = node.controller(context, node.authorizer.store.image, request, handle)
        else:
            response = node.broker(context, request)
    except ApiError as error:
        response = error
    return Checked(response, passed, node.authorizer.audited, context)
