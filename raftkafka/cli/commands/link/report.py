"""What `rk link` prints for people."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from raftkafka.operations.terminal.output import counted, line, printable, table

if TYPE_CHECKING:
    from raftkafka.model.api.links import (
        CheckLinkResponse,
        CreateLinkResponse,
        DescribedLink,
        MirroredTopic,
        PromoteLinkResponse,
    )


def error_count(source: CheckLinkResponse) -> int:
    return sum(1 for each in source.findings if each.error_code)


def examined(source: CheckLinkResponse | CreateLinkResponse) -> Iterator[str]:
    """What the patterns select, and then the findings, errors first."""
    yield (
        f"source cluster {source.source_cluster_id}: {counted(source.topic_count, 'topic')}, "
        f"{counted(source.partition_count, 'partition')}, {counted(source.group_count, 'group')}"
    )
    for each in sorted(source.findings, key=lambda finding: not finding.error_code):
        yield f"{'error' if each.error_code else 'warning'} ({each.kind}): {each.message}"
    if not source.findings:
        yield "no findings"


def show_links(links: Sequence[DescribedLink], *, with_topics: bool, with_partitions: bool) -> None:
    table(("LINK", "STATE", "SOURCE", "TOPICS", "GROUPS", "LAG", "LAST-ANSWER"), map(_row, links))
    for link in links:
        if with_topics:
            _show_topics(link, with_partitions)
        # A table would cut these sentences at the edge of the terminal.
        problems = [f"problem of link {link.name}: {each}" for each in link.problems]
        problems += [f"problem of topic {each.name}: {each.problem}" for each in link.topics if each.problem]
        problems += [
            f"problem of partition {topic.name}-{each.partition}: {each.problem}"
            for topic in link.topics
            for each in topic.partitions
            if each.problem and each.problem not in (topic.problem or "")
        ]
        problems += [f"note on link {link.name}: {each}" for each in link.notes]
        if problems:
            line("")
        for each in problems:
            line(printable(each))


def show_promotion(name: str, promotion: PromoteLinkResponse, *, is_forced: bool) -> None:
    partitions = promotion.partitions
    line(
        f"link {printable(name)}: promoted {counted(len({each.topic for each in partitions}), 'topic')} "
        f"with {counted(len(partitions), 'partition')}{' by force' if is_forced else ''}, "
        f"and the offsets of {counted(promotion.group_count, 'group')}"
    )
    if is_forced and partitions:
        table(
            ("TOPIC", "PARTITION", "END-OFFSET", "MISSING", "ABORTED-TRANSACTIONS"),
            [
                (each.topic, each.partition, _number(each.end_offset), _number(each.missing), each.aborted_transactions)
                for each in partitions
            ],
        )
        line(_losses(promotion))
    for each in promotion.notes:
        line(f"note: {printable(each)}")


def _losses(promotion: PromoteLinkResponse) -> str:
    missing = [each.missing for each in promotion.partitions]
    known = sum(each for each in missing if each > 0)
    parts = [
        f"the source had at least {counted(known, 'offset')} more" if known else "no offset is known to be missing"
    ]
    if unknown := missing.count(-1):
        parts.append(f"the source's end is unknown for {counted(unknown, 'partition')}")
    return "; ".join(parts)


def _row(link: DescribedLink) -> tuple[object, ...]:
    state = link.state.name.lower()
    answer = f"{link.silent_ms / 1000:.1f} s ago" if state == "active" else "-"
    return (
        link.name,
        state,
        link.settings.bootstrap_servers,
        len(link.topics),
        link.group_count,
        _number(link.lag),
        answer,
    )


def _show_topics(link: DescribedLink, with_partitions: bool) -> None:
    line("")
    for each in _settings(link):
        line(printable(each))
    line("")
    if with_partitions:
        table(
            ("TOPIC", "PARTITION", "STATE", "END-OFFSET", "SOURCE-END-OFFSET", "LAG"),
            [row for each in link.topics for row in _partition_rows(each)],
        )
    else:
        table(
            ("TOPIC", "STATE", "PARTITIONS", "LAG"),
            [(each.name, each.state.name.lower(), each.partition_count, _number(each.lag)) for each in link.topics],
        )


def _settings(link: DescribedLink) -> Iterator[str]:
    def selection(included: Sequence[str], excluded: Sequence[str]) -> str:
        return (" ".join(included) or "none") + (f" except {' '.join(excluded)}" if excluded else "")

    settings = link.settings
    yield f"link {link.name}: source cluster {link.source_cluster_id}, over {link.security_protocol}"
    yield f"topics: {selection(settings.topics, settings.excluded_topics)}"
    yield f"groups: {selection(settings.groups, settings.excluded_groups)}"
    yield f"ACLs: {link.acl_count if settings.copies_acls else 'not copied'}"
    yield f"quotas: {link.quota_count if settings.copies_quotas else 'not copied'}"
    yield f"throttle: {f'{settings.throttled_rate} bytes/s' if settings.throttled_rate else 'none'}"


def _partition_rows(topic: MirroredTopic) -> Iterator[tuple[object, ...]]:
    state = topic.state.name.lower()
    for each in topic.partitions:
        yield topic.name, each.partition, state, *map(_number, (each.end_offset, each.source_end_offset, each.lag))
    if not topic.partitions:
        yield topic.name, "-", state, "-", "-", "-"


def _number(number: int) -> str:
    return "unknown" if number < 0 else str(number)
