"""OffsetCommit and TxnOffsetCommit as request objects. They become tables, which `groups.committing` serves.

An OffsetCommit comes this way only for the observers of a node.
"""

from raftkafka.broker.responses.pending import Outcome, mapped
from raftkafka.coordinators.groups.committing import Committing, outcome_of
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.transactions import TxnOffsetCommit, TxnOffsetCommitResponse
from raftkafka.model.commit_table import table_of
from raftkafka.model.context import RequestContext


class CommitHandler:
    def __init__(self, committing: Committing) -> None:
        self.committing = committing

    def __call__(self, context: RequestContext, request: OffsetCommit | TxnOffsetCommit) -> Outcome:
        """May pause."""
        table = table_of(request)
        table.kafka_version = context.kafka_version
        self.committing.serve(context, table)
        if table.transaction is None:
            return outcome_of(table)
        return mapped(outcome_of(table), lambda answer: TxnOffsetCommitResponse(topics=answer.topics))


def routes(services: Services) -> Routes:
    rights = None
    if services.permits is not None:
        # Imported only when authorization is enabled.
        from raftkafka.handlers.authorization.commits import CommitRights

        rights = CommitRights(services.permits, services.store)
    committing = Committing(
        coordinator=services.groups,
        store=services.store,
        clock=services.clock,
        verifier=services.verifier,
        rights=rights,
        holds_commit=services.holds_commit,
    )
    return dict.fromkeys((OffsetCommit, TxnOffsetCommit), CommitHandler(committing))
