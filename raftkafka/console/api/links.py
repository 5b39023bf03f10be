"""Links to other clusters: their state, lag and problems; pause and resume.

The controller checks the rights: Describe on the cluster to look, Alter to pause or resume. It never returns how a link
logs in, and no route takes a secret. Links are created and promoted with `rk link`.
"""

from __future__ import annotations

from collections import Counter
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.routes import Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import Natural, Range, Says, Size
from raftkafka.model.api.links import DescribedLink, MirroredTopic, MirrorState
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced, sliced_sort

PAGE_MAX: Final = 1_000


@frozen
class LinkSummary:
    name: str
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
class LinkQuery:
    search: Annotated[str, Size(0, 249), Says("a case-insensitive substring of a topic's name")] = ""
    offset: Natural = 0
    limit: Annotated[int, Range(1, PAGE_MAX)] = PAGE_MAX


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
    topics: Annotated[tuple[LinkTopic, ...], Says("stopped ones first, then those with a problem, then by name")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/links", "Links to other clusters, with their state and lag")
async def list_links(call: Call[NoQuery, None]) -> Links:
    found = await (await call.context.admin()).describe_links()
    return await in_slices(lambda: Links(links=tuple(map(summary, found))))


@ROUTES.add("GET", "/links/{link}", "One link with the state, lag and problem of each topic")
async def get_link(call: Call[LinkQuery, None]) -> LinkDescription:
    [found] = await (await call.context.admin()).describe_links(call.path["link"])
    return await in_slices(description, found, call.query)


@ROUTES.add("POST", "/links/{link}/pause", "Stop copying until the link is resumed")
async def pause_link(call: Call[NoQuery, Nothing]) -> None:
    await (await call.context.admin()).pause_link(call.path["link"])


@ROUTES.add("POST", "/links/{link}/resume", "Continue to copy, and give stopped topics another try")
async def resume_link(call: Call[NoQuery, Nothing]) -> None:
    await (await call.context.admin()).resume_link(call.path["link"])


def summary(link: DescribedLink) -> LinkSummary:
    states = Counter([each.state for each in sliced(link.topics)])
    return LinkSummary(
        name=link.name,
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


def description(link: DescribedLink, query: LinkQuery) -> LinkDescription:
    wanted, settings = query.search.lower(), link.settings
    found = {_rank(each): each for each in sliced(link.topics) if wanted in each.name.lower()}
    page = sliced_sort(list(found))[query.offset : query.offset + query.limit]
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
        topics=tuple([_topic(found[each]) for each in sliced(page)]),
    )


def _rank(topic: MirroredTopic) -> tuple[bool, bool, str]:
    return topic.state is not MirrorState.STOPPED, topic.problem is None, topic.name


def _topic(topic: MirroredTopic) -> LinkTopic:
    return LinkTopic(
        name=topic.name,
        state=topic.state.name.lower(),
        partitions=topic.partition_count,
        lag=None if topic.lag < 0 or topic.state is MirrorState.PROMOTED else topic.lag,
        problem=topic.problem,
    )
