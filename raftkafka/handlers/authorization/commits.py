"""The rights for OffsetCommit and TxnOffsetCommit: to the transactional id, the group and each topic, in this order.

A connection remembers what it was granted, under the invariants of `permits`.
"""

from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.authorization.dispatch import wait_for_acls
from raftkafka.handlers.authorization.permits import Permits
from raftkafka.handlers.authorization.rules import Access
from raftkafka.model.api import name_of
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.commit_table import CommitTable, CommitTopic, Stage
from raftkafka.model.context import Granted, RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced_rows

_READ: Final = AclOperation.READ


class CommitRights:
    """Decides which rows of a client's commit go on to the coordinator."""

    def __init__(self, permits: Permits, store: MetadataStore) -> None:
        self._permits = permits
        self._store = store

    def has_granted(self, context: RequestContext, table: CommitTable) -> bool:
        """Whether earlier decisions cover the whole commit."""
        granted, topic_ids = self._permits.granted(context), self._store.image.topic_ids
        if table.transaction is not None and table.transaction.transactional_id != granted.transactional_id:
            return False
        if table.group_id != granted.group_id:
            return False
        return granted.readable.issuperset([topic_ids.get(topic.name) for topic in table.topics])

    def is_undecided(self, context: RequestContext) -> bool:
        return self._permits.is_undecided(context)

    async def wait_until_decided(self, context: RequestContext) -> None:
        """Raises ApiError if that takes too long."""
        await wait_for_acls(lambda: not self.is_undecided(context))

    def admit(self, context: RequestContext, table: CommitTable) -> bool:
        """Refuse the rows that the client may not commit. False if that has finished the table. May pause."""
        granted = self._permits.granted(context)
        access = self._permits.access(context, name_of(OffsetCommit if table.transaction is None else TxnOffsetCommit))
        if code := _why_not_commit(access, table, granted):
            table.refuse(code, Stage.ADMITTED)
            return False
        for topic in sliced_rows(table.topics):
            if code := _why_not_topic(access, topic, granted):
                topic.deny(code)
        if table.topics and all(topic.is_denied for topic in table.topics):
            table.finish()
            return False
        return True


def _why_not_commit(access: Access, table: CommitTable, granted: Granted) -> ErrorCode:
    if table.transaction is not None:
        name = table.transaction.transactional_id
        if code := access.why_not(AclOperation.WRITE, AclResourceType.TRANSACTIONAL_ID, name):
            return code
        granted.transactional_id = name
    if not (code := access.why_not(_READ, AclResourceType.GROUP, table.group_id)):
        granted.group_id = table.group_id
    return code


def _why_not_topic(access: Access, topic: CommitTopic, granted: Granted) -> ErrorCode:
    if not topic.name and topic.topic_id != NO_TOPIC_ID:
        return ErrorCode.UNKNOWN_TOPIC_ID  # the id has no name on this node
    code = access.why_not(_READ, AclResourceType.TOPIC, topic.name)
    if not code and (topic_id := access.image.topic_ids.get(topic.name)):
        granted.readable.add(topic_id)
    return code
