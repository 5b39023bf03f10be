"""Requests about links are sent again after a failover, and what concerns the source is final."""

from __future__ import annotations

import pytest

from raftkafka.client import ApiError, ErrorCode
from raftkafka.client.connection.connection import ConnectionClosedError
from raftkafka.model.api.links import (
    AlterLink,
    AlterLinkResponse,
    CreateLink,
    CreateLinkResponse,
    DeleteLink,
    DeleteLinkResponse,
    DescribeLinks,
    DescribeLinksResponse,
    LinkSettings,
    PromoteLink,
    PromoteLinkResponse,
)
from tests.unit.client.admin.scripted import admin_of, answering

SETTINGS = LinkSettings(bootstrap_servers="old:9092")


async def test_a_link_is_sent_again_until_a_controller_answers(cluster):
    failures = [CreateLinkResponse(error_code=each) for each in (ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT)]
    asked = answering(cluster, CreateLink, *failures, ConnectionClosedError("died"), CreateLinkResponse(topic_count=3))
    async with admin_of(cluster) as admin:
        assert (await admin.create_link("old", SETTINGS)).topic_count == 3
    assert asked == [CreateLink(name="old", settings=SETTINGS)] * 4


async def test_an_unreachable_source_is_a_final_answer(cluster):
    refusal = CreateLinkResponse(error_code=ErrorCode.NETWORK_EXCEPTION, error_message="old:9092 does not answer")
    asked = answering(cluster, CreateLink, refusal)
    async with admin_of(cluster) as admin:
        with pytest.raises(ApiError, match="NETWORK_EXCEPTION: old:9092 does not answer"):
            await admin.create_link("old", SETTINGS)
    assert len(asked) == 1


async def test_each_change_sends_only_its_own_field(cluster):
    asked = answering(cluster, AlterLink, AlterLinkResponse())
    async with admin_of(cluster) as admin:
        await admin.pause_link("old")
        await admin.resume_link("old")
        await admin.alter_link("old", settings=SETTINGS)
    changes = [{"is_paused": True}, {"is_paused": False}, {"settings": SETTINGS}]
    assert asked == [AlterLink(name="old", **each) for each in changes]


async def test_a_repeated_deletion_may_find_its_link_gone(cluster):
    missing = {"error_code": ErrorCode.RESOURCE_NOT_FOUND}
    answers = DescribeLinksResponse(), ConnectionClosedError("died"), DeleteLinkResponse(**missing)
    asked = answering(cluster, DescribeLinks | DeleteLink, *answers, DescribeLinksResponse(**missing))
    async with admin_of(cluster) as admin:
        await admin.delete_link("old", delete_topics=True)
        assert asked[1:] == [DeleteLink(name="old", deletes_topics=True)] * 2
        with pytest.raises(ApiError, match="RESOURCE_NOT_FOUND"):
            await admin.delete_link("old")


async def test_a_promotion_asks_again_and_reports_why(cluster):
    waits = [PromoteLinkResponse(waiting_for=each) for each in ("the lag is 9", "the lag is 1")]
    asked = answering(cluster, PromoteLink, *waits, PromoteLinkResponse(group_count=2))
    reasons = []
    async with admin_of(cluster) as admin:
        assert (await admin.promote_link("old", ["b", "a", "b"], quiet_ms=7, on_wait=reasons.append)).group_count == 2
    assert reasons == ["the lag is 9", "the lag is 1"]
    assert [(each.topics, each.quiet_ms, each.force) for each in asked] == [(("b", "a"), 7, False)] * 3


async def test_a_promotion_times_out_with_the_last_reason(cluster):
    asked = answering(cluster, PromoteLink, PromoteLinkResponse(waiting_for="orders-0 has an open transaction"))
    async with admin_of(cluster) as admin:
        with pytest.raises(ApiError, match=r"REQUEST_TIMED_OUT: .* orders-0 has an open transaction"):
            await admin.promote_link("old", timeout_ms=100)
    assert max(each.wait_ms for each in asked) <= 100


async def test_arguments_that_cannot_be_sent(cluster):
    async with admin_of(cluster) as admin:
        with pytest.raises(TypeError, match="not a string"):
            await admin.promote_link("old", "orders")
        with pytest.raises(ValueError, match="quiet_ms"):
            await admin.promote_link("old", quiet_ms=-1)
        with pytest.raises(ValueError, match="settings or the name"):
            await admin.check_link()
