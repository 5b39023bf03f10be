"""This broker as each HTTP caller may see it; implements `ports.caller_view`.

Requests pass the same rules as those from a socket. They are answered in place, because a topic's page needs one for each
partition, and because a page must show this node's metadata even while the node has no controller.
Invariant: a view returns nothing of the image without a verdict of the authorizer for its caller.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final, Protocol, cast

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.responses.pending import Outcome, Pending
from raftkafka.broker.risks import assess_image, own_quorum
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis import acls, configs, groups, metadata, producers, transaction_reports
from raftkafka.handlers.authorization.authorizer import Authorizer, Latched
from raftkafka.handlers.authorization.dispatch import NOT_READY, AuthorizedDispatch
from raftkafka.handlers.authorization.rules import Access
from raftkafka.handlers.requests.dispatch import routing_table
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.api import Request, Response
from raftkafka.model.api.acls import DescribeAcls
from raftkafka.model.api.cluster import DescribeCluster, DescribeQuorumResponse, Metadata
from raftkafka.model.api.configs import DescribeConfigs
from raftkafka.model.api.groups import DescribeGroups
from raftkafka.model.api.history import Deletion, DescribePartitionHistory
from raftkafka.model.api.log_dirs import DescribedLogDir
from raftkafka.model.api.producers import DescribeProducers
from raftkafka.model.api.transactions import DescribeTransactions
from raftkafka.model.context import RequestContext
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.risks import Assessment
from raftkafka.model.schedules import schedule_of, target_of
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.ports.caller_view import BrokerFigures, Changed, ClusterFigures, PartitionView, Traffic

READS: Final = (
    Metadata,
    DescribeCluster,
    DescribePartitionHistory,
    DescribeConfigs,
    DescribeAcls,
    DescribeGroups,
    DescribeProducers,
    DescribeTransactions,
)
"""The requests that a view answers."""


class Latencies(Protocol):
    """The histograms of `Traffic`."""

    @property
    def bounds(self) -> tuple[float, ...]: ...

    def requests(self) -> Mapping[str, tuple[int, ...]]: ...

    def loop_delays(self) -> tuple[int, ...]: ...


class CallerViews:
    """What the views of one node share. Without `authorizer`, every caller may see everything."""

    def __init__(self, services: Services, authorizer: Authorizer | None, latencies: Latencies) -> None:
        self.services = services
        self.authorizer = authorizer
        self.latencies = latencies
        self.is_current = Latched(services.is_current)
        self.watchers: list[Callable[[Image, Changes], None]] = []
        # A client is sent to another node until this one has joined. The operator of this node needs its answer.
        joined = replace(services, has_started=lambda: True)
        modules = (acls, configs, groups, metadata, producers, transaction_reports)
        routes = routing_table(
            {kind: each for module in modules for kind, each in module.routes(joined).items() if kind in READS}
        )
        self.dispatch: Callable[[RequestContext, Request], Outcome] = lambda context, request: routes[type(request)](
            context, request
        )
        if authorizer is not None:
            self.dispatch = AuthorizedDispatch(
                self.dispatch,
                routes=routes,
                authorizer=authorizer,
                store=services.store,
                is_current=self.is_current,
                settings=services.settings,
            )
        services.store.subscribe(self._on_change)

    def of(self, context: RequestContext) -> View:
        return View(self, context)

    def _on_change(self, image: Image, changes: Changes) -> None:
        for each in list(self.watchers):
            with background.contained(TaskKind.METADATA_WATCH):
                each(image, changes)


class View:
    """The view of the caller in `context`."""

    def __init__(self, views: CallerViews, context: RequestContext) -> None:
        self._views = views
        self._services = views.services
        self._context = context

    async def ask[Reply: Response](self, request: Request[Reply]) -> Reply:
        outcome = await in_slices(self._views.dispatch, self._context, request)
        assert outcome is not None, "only Produce has no answer"
        response = await outcome.sliced_result() if isinstance(outcome, Pending) else outcome
        return cast(Reply, response)  # The handler was chosen by the class of the request.

    def offers(self, operation: int, resource_type: int, name: str = CLUSTER_NAME) -> bool:
        authorizer = self._views.authorizer
        return authorizer is None or (
            self._can_judge(authorizer) and authorizer.allows(self._context, operation, resource_type, name)
        )

    def demand(self, operation: int, *, api: str) -> None:
        """Raises ApiError unless the caller may do this to the cluster."""
        authorizer = self._views.authorizer
        if authorizer is None:
            return
        if not self._can_judge(authorizer):
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, NOT_READY)
        image, settings = self._services.store.image, self._services.settings
        Access(authorizer=authorizer, image=image, settings=settings, context=self._context, api=api).demand(operation)

    def _can_judge(self, authorizer: Authorizer) -> bool:
        """A starting node may still hold ACLs that have been removed."""
        return self._views.is_current() or authorizer.is_super_user(self._context)

    def cluster(self) -> ClusterFigures:
        self.demand(AclOperation.DESCRIBE, api="cluster figures")
        image, consensus = self._services.store.image, self._services.consensus
        leaders: Counter[NodeId] = Counter()
        replicas: Counter[NodeId] = Counter()
        for topic in sliced(image.topics.values()):
            for partition in sliced_rows(topic.partitions):
                leaders[partition.leader] += 1
                replicas.update(partition.replicas)
        return ClusterFigures(
            brokers=tuple(
                BrokerFigures(
                    node_id=node_id,
                    host=broker.listeners[0].host,
                    port=broker.listeners[0].port,
                    rack=broker.rack,
                    is_leaving=node_id in image.upkeep.leaving,
                    leaders=leaders[node_id],
                    replicas=replicas[node_id],
                )
                for node_id, broker in image.members().items()
            ),
            topics=len(image.topics),
            partitions=leaders.total(),
            term=consensus.term,
            leader_id=consensus.leader_id,
            commit_index=consensus.commit_index,
            voters=tuple(sorted(each.node_id for each in consensus.voters())),
        )

    def risks(
        self, quorum: DescribeQuorumResponse | None, log_dirs: Mapping[NodeId, Sequence[DescribedLogDir]]
    ) -> Assessment:
        self.demand(AclOperation.DESCRIBE, api="cluster figures")
        return assess_image(
            self._services.store.image,
            quorum or own_quorum(self._services.consensus),
            {node: [DiskRoom.of(each) for each in dirs] for node, dirs in log_dirs.items()},
            is_visible=partial(self.offers, AclOperation.DESCRIBE, AclResourceType.TOPIC),
        )

    def traffic(self) -> Traffic:
        self.demand(AclOperation.DESCRIBE, api="node traffic")
        partitions = list(self._services.replicas)
        latencies, consensus = self._views.latencies, self._services.consensus
        return Traffic(
            records_in=sum([each.appender.records_in for each in partitions]),
            bytes_in=sum([each.appender.bytes_in for each in partitions]),
            bytes_out=sum([each.counters.bytes_out for each in partitions]),
            bounds=latencies.bounds,
            requests=latencies.requests(),
            loop_delays=latencies.loop_delays(),
            term=consensus.term,
            leader_id=consensus.leader_id,
        )

    def moving(self) -> list[tuple[str, int]]:
        self.demand(AclOperation.DESCRIBE, api="LIST_PARTITION_REASSIGNMENTS")
        return sorted(
            (topic.name, each.index)
            for topic in self._services.store.image.topics.values()
            for each in topic.partitions
            if (each.adding or each.removing) and self.offers(AclOperation.DESCRIBE, AclResourceType.TOPIC, topic.name)
        )

    def partitions(self, topic: str) -> Sequence[PartitionView]:
        found = self._services.store.image.topic_by_name(topic)
        if found is None or not self.offers(AclOperation.DESCRIBE, AclResourceType.TOPIC, topic):
            return ()
        return found.partitions

    def deletions(self) -> list[Deletion]:
        known = sliced(list(self._services.store.deletions))
        return [each for each in known if self.offers(AclOperation.DESCRIBE, AclResourceType.TOPIC, each.topic)]

    def mirrored_by(self, topic: str) -> str | None:
        found = self._services.store.image.topic_by_name(topic)
        if found is None or found.mirror is None or found.mirror.is_promoted:
            return None
        return found.mirror.link if self.offers(AclOperation.DESCRIBE, AclResourceType.TOPIC, topic) else None

    def schedules_of(self, topic: str) -> Mapping[str, str | None]:
        found: dict[str, str | None] = {}
        for each in self._services.store.image.topics.values():
            name, target = each.name, target_of(each.configs)
            if not target or topic not in (name, target):
                continue
            if not self.offers(AclOperation.DESCRIBE, AclResourceType.TOPIC, name):
                continue
            if name == schedule_of(target) or self.offers(AclOperation.DESCRIBE_CONFIGS, AclResourceType.TOPIC, name):
                found[name] = target
            elif name == topic:
                found[name] = None
        return found

    def broker_configs(self, names: tuple[str, ...]) -> Mapping[NodeId, Mapping[str, str]]:
        self.demand(AclOperation.DESCRIBE_CONFIGS, api="DESCRIBE_CONFIGS")
        return {
            node_id: found
            for node_id, own in self._services.store.image.broker_configs.items()
            if node_id != ALL_BROKERS and (found := {name: own[name] for name in names if name in own})
        }

    @property
    def has_groups(self) -> bool:
        return OFFSETS_TOPIC in self._services.store.image.topic_ids

    @property
    def has_transactions(self) -> bool:
        return TRANSACTIONS_TOPIC in self._services.store.image.topic_ids

    def watch(self, told: Callable[[Changed], None]) -> Callable[[], None]:
        def on_change(image: Image, changes: Changes) -> None:
            touched = {*changes.topics_created, *changes.configs, *(each.topic_id for each in changes.partitions)}
            names = [image.topics[each].name for each in touched if each in image.topics]
            shown = frozenset(filter(partial(self.offers, AclOperation.DESCRIBE, AclResourceType.TOPIC), names))
            # The names of deleted topics are no longer known.
            everything = changes.acls or changes.topics_deleted or not names
            if everything or shown:
                index = self._services.store.applied_index
                topics, has_deleted = None if everything else shown, bool(changes.topics_deleted)
                told(Changed(index=index, topics=topics, rights=changes.acls, has_deleted_topics=has_deleted))

        self._views.watchers.append(on_change)
        return partial(self._views.watchers.remove, on_change)
