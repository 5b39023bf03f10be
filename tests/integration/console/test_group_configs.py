"""A group's settings are changed on its page; a client checks the result."""

from __future__ import annotations

from raftkafka.client import Admin, ResourceType, TopicPartition
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import AlterableConfig
from tests.support.console.browser import Visitor
from tests.support.waiting import eventually

SESSION = "consumer.session.timeout.ms"


async def test_a_setting_of_a_group_is_changed_and_goes_back_to_its_default(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("patient")
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.alter_consumer_group_offsets("patient", {TopicPartition("patient", 0): 0})
        await visitor.open("/groups/patient")
        await visitor.page.get_by_role("button", name=f"Edit {SESSION}").click()
        await visitor.fill("Value", "50000")
        await visitor.dialog_button("Save").click()
        await visitor.row("Settings", SESSION).get_by_text("set here").wait_for()
        await visitor.screenshot("group-configs")
        assert await admin.list_config_resources([ResourceType.GROUP]) == [(ResourceType.GROUP, "patient")]
        await visitor.page.get_by_role("button", name=f"Edit {SESSION}").click()
        await visitor.dialog_button("Back to default").click()

        async def is_default() -> bool:
            return not await admin.list_config_resources([ResourceType.GROUP])

        await eventually(is_default, "the group has no configs")


async def test_a_setting_of_a_group_that_a_colleague_has_changed_stays(visitor: Visitor) -> None:
    visitor.expected_statuses = {409}
    await visitor.cluster.create_topic("contested")
    group = ConfigResource(ResourceType.GROUP, "contested")
    async with Admin(visitor.cluster.bootstrap) as admin:
        await admin.alter_consumer_group_offsets("contested", {TopicPartition("contested", 0): 0})
        await visitor.open("/groups/contested")
        await visitor.page.get_by_role("button", name=f"Edit {SESSION}").click()
        await visitor.fill("Value", "50s")
        await admin.alter_configs({group: [AlterableConfig(name=SESSION, value="55000")]})
        await visitor.row("Settings", SESSION).get_by_text("55000").wait_for()
        await visitor.dialog_button("Save").click()
        await visitor.page.locator("dialog .problem", has_text="has meanwhile become '55000'").wait_for()
        await visitor.dialog_button("Cancel").click()
        await visitor.page.get_by_role("button", name=f"Edit {SESSION}").click()
        await visitor.dialog_button("Back to default").click()
        await visitor.says(SESSION)
