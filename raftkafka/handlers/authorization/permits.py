"""The rights for the APIs that are served as tables. Their handlers ask here, so `RULES` passes them on unchecked.

A connection remembers what it was granted, because it repeats its request thousands of times. Invariants (A1): it
remembers this for one image, one set of ACLs and one user. A refusal is never remembered, so each is audited.
"""

from collections.abc import Callable
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.dispatch import NOT_READY
from raftkafka.handlers.authorization.rules import ERRORS, Access
from raftkafka.model.api import name_of
from raftkafka.model.api.produce import Produce
from raftkafka.model.context import Granted, RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced_rows
from raftkafka.record.produce_table import ProduceTable
from raftkafka.settings.values import Settings

_WRITE: Final = AclOperation.WRITE
_TRANSACTIONAL_ID: Final = AclResourceType.TRANSACTIONAL_ID


class Permits:
    """`is_current` is that of `AuthorizedDispatch`."""

    def __init__(
        self, *, authorizer: Authorizer, store: MetadataStore, settings: Settings, is_current: Callable[[], bool]
    ) -> None:
        self._authorizer = authorizer
        self._store = store
        self._settings = settings
        self._is_current = is_current

    def granted(self, context: RequestContext) -> Granted:
        """What the connection is known to be allowed now. A decision that began before a pause adds to the old one."""
        granted, index, generation = context.granted, self._store.applied_index, self._authorizer.generation
        if granted is None or not granted.holds_for(index, generation, context.principal):
            granted = context.granted = Granted(index, generation, context.principal)
        return granted

    def access(self, context: RequestContext, api: str) -> Access:
        image = self._store.image
        return Access(authorizer=self._authorizer, image=image, settings=self._settings, context=context, api=api)

    def is_undecided(self, context: RequestContext) -> bool:
        """Whether the node has not read the ACLs that apply to this client yet."""
        return not (context.is_node or self._is_current() or self._authorizer.is_super_user(context))

    def admit_produce(self, context: RequestContext, table: ProduceTable) -> bool:
        """Refuse the rows that the client may not write. False if that needs a decision, and the table may not pause."""
        granted, name = self.granted(context), table.transactional_id
        may_use_name = not table.has_transactional if name is None else name == granted.transactional_id
        if may_use_name and granted.writable.issuperset(table.topic_ids):
            return True
        if not table.may_pause:
            return False
        if self.is_undecided(context):
            table.failure = ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, NOT_READY)  # the node leads nothing yet
            table.refuse(table.failure.code)
            return True
        access = self.access(context, name_of(Produce))
        if name is not None and access.may(_WRITE, _TRANSACTIONAL_ID, name):
            granted.transactional_id = name
        elif table.has_transactional and not context.is_node:
            # One transactional batch without the right to a transactional id refuses the whole request.
            self._authorizer.refused(context, _WRITE, _TRANSACTIONAL_ID, name or "", api=access.api)
            table.refuse(ERRORS[_TRANSACTIONAL_ID])
            return True
        if not context.is_node:
            _admit_rows(access, table, granted)
        return True


def _admit_rows(access: Access, table: ProduceTable, granted: Granted) -> None:
    for row in sliced_rows(table.rows):
        if row.topic_id in granted.writable:
            continue
        if code := access.why_not_topic(_WRITE, row.topic_id):
            if code is ErrorCode.UNKNOWN_TOPIC_ID:
                access.context.refused_batches.note(row, code)
            row.fail(code, None)
        elif access.is_hidden(row.topic_id):
            row.is_hidden = True
        elif row.topic_id in access.image.topics:  # a client chooses the names of absent ones
            granted.writable.add(row.topic_id)
