"""The list of groups. Only the groups of the page are asked for their figures, unless the order or the topic needs all."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Annotated, Any, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.group_survey import Located
from raftkafka.console.api.listing import Limit, ListQuery, Total
from raftkafka.console.api.schema import Says, Size
from raftkafka.console.context import Context
from raftkafka.console.group_figures import Figures, figures_of, lag_of, located_groups
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced


@frozen
class GroupsQuery(ListQuery):
    limit: Limit = 500
    sort: Literal["id", "state", "type", "protocol", "coordinator", "members", "lag"] = "id"
    topic: Annotated[
        str, Size(0, 1_000), Says("only the groups that read this topic, with their members and lag in it")
    ] = ""


@frozen
class GroupSummary:
    id: str
    state: str
    type: Annotated[str, Says("classic, consumer or share")]
    protocol_type: str
    coordinator: int | None
    members: Annotated[int | None, Says("null if it is unknown")]
    total_lag: Annotated[int | None, Says("null without a commit, or if the lag of a partition is unknown")]


@frozen
class Groups:
    total: Total
    groups: tuple[GroupSummary, ...]
    complete: Annotated[bool, Says("false if a coordinator that may have more groups is missing or did not answer")]


_LISTED: Final[Mapping[str, Callable[[Located], Any]]] = {
    "state": attrgetter("group.group_state"),
    "type": attrgetter("group.group_type"),
    "protocol": attrgetter("group.protocol_type"),
    "coordinator": attrgetter("coordinator"),
}
_SURVEYED: Final = {"members": attrgetter("members"), "lag": attrgetter("total_lag")}


async def group_list(context: Context, query: GroupsQuery) -> Groups:
    admin = await context.admin()
    topic = (await context.broker.topic(query.topic)).name if query.topic else None
    listed, is_complete = await located_groups(context.broker, admin)

    def in_order() -> list[Located]:
        """Ids are in the order of `rk group list`. A natural order would cost more than the rest of a page."""
        found = [each for each in sliced(listed) if not query.search or query.matches(each.group.group_id)]
        found.sort(key=attrgetter("group.group_id"), reverse=query.descending and query.sort == "id")
        return query.ordered(found, _LISTED[query.sort]) if query.sort in _LISTED else found

    found = await in_slices(in_order)
    needs_all = topic is not None or query.sort in _SURVEYED
    figures, is_known = await figures_of(context.broker, admin, found if needs_all else query.page(found), topic)
    rows = await in_slices(lambda: [_summary(each) for each in sliced(figures)])
    if not needs_all:
        return Groups(total=len(found), groups=tuple(rows), complete=is_complete)
    if query.sort in _SURVEYED:
        rows = await in_slices(query.ordered, rows, _SURVEYED[query.sort])
    return Groups(total=len(rows), groups=tuple(query.page(rows)), complete=is_complete and (is_known or not topic))


def _summary(figures: Figures) -> GroupSummary:
    group, coordinator = figures.located
    return GroupSummary(
        id=group.group_id,
        state=group.group_state,
        type=group.group_type,
        protocol_type=group.protocol_type,
        coordinator=coordinator,
        members=figures.members,
        total_lag=lag_of(figures.partitions),
    )
