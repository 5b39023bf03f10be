"""The JSON of `rk link`, as docs/reference/cli-json.md describes it. An unknown number is null. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftkafka.model.api.links import (
        CheckLinkResponse,
        CreateLinkResponse,
        DescribedLink,
        MirroredTopic,
        PromoteLinkResponse,
    )


def examined(source: CheckLinkResponse | CreateLinkResponse) -> dict[str, object]:
    return {
        "source_cluster_id": source.source_cluster_id,
        "topic_count": source.topic_count,
        "partition_count": source.partition_count,
        "group_count": source.group_count,
        "findings": [
            {"kind": each.kind, "message": each.message, "error": each.error_code.name if each.error_code else None}
            for each in source.findings
        ],
    }


def described(link: DescribedLink) -> dict[str, object]:
    settings = link.settings
    return {
        "link": link.name,
        "state": link.state.name.lower(),
        "source_cluster_id": link.source_cluster_id,
        "security_protocol": link.security_protocol,
        "settings": {
            "bootstrap_servers": settings.bootstrap_servers,
            "topics": settings.topics,
            "excluded_topics": settings.excluded_topics,
            "groups": settings.groups,
            "excluded_groups": settings.excluded_groups,
            "copies_acls": settings.copies_acls,
            "copies_quotas": settings.copies_quotas,
            "throttled_rate": settings.throttled_rate,
        },
        "lag": _known(link.lag),
        "silent_ms": link.silent_ms,
        "group_count": link.group_count,
        "acl_count": link.acl_count,
        "quota_count": link.quota_count,
        "problems": link.problems,
        "notes": link.notes,
        "topics": [_topic(each) for each in link.topics],
    }


def promoted(promotion: PromoteLinkResponse) -> dict[str, object]:
    return {
        "partitions": [
            {
                "topic": each.topic,
                "partition": each.partition,
                "end_offset": _known(each.end_offset),
                "missing": _known(each.missing),
                "aborted_transactions": each.aborted_transactions,
            }
            for each in promotion.partitions
        ],
        "group_count": promotion.group_count,
        "notes": promotion.notes,
    }


def _topic(topic: MirroredTopic) -> dict[str, object]:
    return {
        "topic": topic.name,
        "state": topic.state.name.lower(),
        "partition_count": topic.partition_count,
        "lag": _known(topic.lag),
        "problem": topic.problem,
        "partitions": [
            {
                "partition": each.partition,
                "end_offset": _known(each.end_offset),
                "source_end_offset": _known(each.source_end_offset),
                "lag": _known(each.lag),
                "problem": each.problem,
            }
            for each in topic.partitions
        ],
    }


def _known(number: int) -> int | None:
    return None if number < 0 else number
