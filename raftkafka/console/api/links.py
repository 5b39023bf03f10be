"""Links to other clusters: their state, lag and problems; pause and resume.

The controller checks the rights: Describe on the cluster to look, Alter to pause or resume. It never returns how a link
logs in, and no route takes a secret. Links are created and promoted with `rk link`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from hashlib import sha256
from http import HTTPStatus
from operator import attrgetter
from typing import Annotated, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.errors import HttpError
from raftkafka.console.api.listing import PAGE_MAX, Limit, ListQuery
from raftkafka.console.api.partitions import TopicPart
from raftkafka.console.api.routes import Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import Says, Size
from raftkafka.model.api.links import DescribedLink, LinkState, MirroredTopic, MirrorState
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced, sliced_sort


@frozen
class LinkSummary:
    name: str
    fingerprint: Annotated[str, Says("changes with the source, and with the settings of the link")]
    state: Annotated[str, Says("active, paused or promoted")]
    source: Annotated[str, Says("the bootstrap servers of the source")]
    source_cluster_id: str
    security_protocol: str
    lag: Annotated[int | None, Says("the offsets not copied yet, without stopped topics; null if that is unknown")]
    silent_ms: Annotated[int, Says("the time since the source last answered the controller")]
    topic_count: int
    stopped_topic_count: int
    promoted_topic_count: int
    troubled_topic_count: Annotated[int, Says("the topics that have a problem, stopped ones included")]
    group_count: int
    acl_count: int
    quota_count: int
    problems: Annotated[tuple[str, ...], Says("those of the link as a whole")]
    notes: Annotated[tuple[str, ...], Says("what does not follow although nothing has failed")]


@frozen
class Links:
    links: tuple[LinkSummary, ...]


@frozen
class LinkQuery(ListQuery):
    search: TopicPart = ""
    sort: Literal["problem", "name", "state", "partitions", "lag"] = "problem"
    limit: Limit = PAGE_MAX


@frozen
class ShownLink(Nothing):
    """The link as the caller has seen it. If it has changed since, the answer is 409 and nothing is done."""

    fingerprint: Annotated[str | None, Size(1, 100)] = None
    state: Literal["active", "paused"] | None = None


@frozen
class LinkSelection:
    """What the link copies. The patterns match whole names."""

    topics: tuple[str, ...]
    excluded_topics: tuple[str, ...]
    groups: tuple[str, ...]
    excluded_groups: tuple[str, ...]
    acls: bool
    quotas: bool


@frozen
class LinkTopic:
    name: str
    state: Annotated[str, Says("copying, stopped, promoting, forcing or promoted")]
    partitions: int
    lag: Annotated[int | None, Says("null if it is unknown, or the topic is promoted")]
    problem: str | None


@frozen
class LinkDescription:
    link: LinkSummary
    copies: LinkSelection
    throttle_bytes_per_s: int | None
    total: Annotated[int, Says("the number of topics that match the search")]
    topics: Annotated[
        tuple[LinkTopic, ...], Says("by default, stopped ones first, then those with a problem, then by name")
    ]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/links", "Links to other clusters, with their state and lag")
async def list_links(call: Call[NoQuery, None]) -> Links:
    """Needs DESCRIBE on the cluster."""
    found = await (await call.context.admin()).describe_links()
    return await in_slices(lambda: Links(links=tuple(map(summary, found))))


@ROUTES.add("GET", "/links/{link}", "One link with the state, lag and problem of each topic")
async def get_link(call: Call[LinkQuery, None]) -> LinkDescription:
    """Needs DESCRIBE on the cluster."""
    [found] = await (await call.context.admin()).describe_links(call.path["link"])
    return await in_slices(description, found, call.query)


@ROUTES.add("POST", "/links/{link}/pause", "Stop copying until the link is resumed")
async def pause_link(call: Call[NoQuery, ShownLink]) -> None:
    """Needs ALTER on the cluster."""
    await _check(call, LinkState.PAUSED)
    await (await call.context.admin()).pause_link(call.path["link"])


@ROUTES.add("POST", "/links/{link}/resume", "Continue to copy, and give stopped topics another try")
async def resume_link(call: Call[NoQuery, ShownLink]) -> None:
    """Needs ALTER on the cluster."""
    await _check(call, LinkState.ACTIVE)
    await (await call.context.admin()).resume_link(call.path["link"])


async def _check(call: Call[NoQuery, ShownLink], wanted: LinkState) -> None:
    if call.body != ShownLink():  # looking needs a right of its own
        [link] = await (await call.context.admin()).describe_links(call.path["link"])
        if why := why_changed(link, call.body, wanted):
            raise HttpError(HTTPStatus.CONFLICT, "LINK_CHANGED", f"link {link.name!r} {why}, so nothing was done")


def why_changed(link: DescribedLink, shown: ShownLink, wanted: LinkState) -> str | None:
    """A link that has reached the `wanted` state may be asked again. A retry of topics must not undo a later pause."""
    if shown.fingerprint not in (None, _fingerprint(link)):
        return "has got another source or other settings"
    state = link.state.name.lower()
    return None if link.state is wanted or shown.state in (None, state) else f"is {state} now"


def _fingerprint(link: DescribedLink) -> str:
    return sha256(repr((link.source_cluster_id, link.settings)).encode()).hexdigest()[:32]


def summary(link: DescribedLink) -> LinkSummary:
    states = Counter([each.state for each in sliced(link.topics)])
    return LinkSummary(
        name=link.name,
        fingerprint=_fingerprint(link),
        state=link.state.name.lower(),
        source=link.settings.bootstrap_servers,
        source_cluster_id=link.source_cluster_id,
        security_protocol=link.security_protocol,
        lag=None if link.lag < 0 else link.lag,
        silent_ms=link.silent_ms,
        topic_count=len(link.topics),
        stopped_topic_count=states[MirrorState.STOPPED],
        promoted_topic_count=states[MirrorState.PROMOTED],
        troubled_topic_count=sum([each.problem is not None for each in sliced(link.topics)]),
        group_count=link.group_count,
        acl_count=link.acl_count,
        quota_count=link.quota_count,
        problems=link.problems,
        notes=link.notes,
    )


_ORDERS: Final[Mapping[str, Callable[[LinkTopic], object]]] = {
    "problem": lambda topic: (topic.state != "stopped", topic.problem is None),
    **{name: attrgetter(name) for name in ("name", "state", "partitions", "lag")},
}


def description(link: DescribedLink, query: LinkQuery) -> LinkDescription:
    """May pause."""
    settings = link.settings
    matching = {each.name: _topic(each) for each in sliced(link.topics) if query.matches(each.name)}
    found = query.ordered([matching[name] for name in sliced_sort(list(matching))], _ORDERS[query.sort])
    return LinkDescription(
        link=summary(link),
        copies=LinkSelection(
            topics=settings.topics,
            excluded_topics=settings.excluded_topics,
            groups=settings.groups,
            excluded_groups=settings.excluded_groups,
            acls=settings.copies_acls,
            quotas=settings.copies_quotas,
        ),
        throttle_bytes_per_s=settings.throttled_rate or None,
        total=len(found),
        topics=tuple(query.page(found)),
    )


def _topic(topic: MirroredTopic) -> LinkTopic:
    return LinkTopic(
        name=topic.name,
        state=topic.state.name.lower(),
        partitions=topic.partition_count,
        lag=None if topic.lag < 0 or topic.state is MirrorState.PROMOTED else topic.lag,
        problem=topic.problem,
    )
