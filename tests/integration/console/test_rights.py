"""Users log in with their passwords, and an administrator gives them their rights, in the browser."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest
import pytest_asyncio

from raftkafka.client import Admin
from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.rights import AclFilter, AclOperation, AclResourceType, PatternType
from raftkafka.schemas.client import RegistryClient
from tests.support import registries
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.nodes.security import PASSWORD, SECURE, SUPER, everything

if TYPE_CHECKING:
    from playwright.async_api import Browser


@pytest_asyncio.fixture(loop_scope="session")
async def secured(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Visitor]:
    """A console user of a node with encryption and authentication."""
    directory = tmp_path_factory.mktemp("secured")
    cluster = Cluster(directory / "cluster", 1, {}, security=SECURE)
    visitor = Visitor(browser, cluster, directory)
    try:
        registries.turn_on(cluster)
        cluster.start()
        await cluster.ready()
        await cluster.security.prepare()
        async with cluster.security.admin() as admin:
            await admin.create_topic("orders")
        await visitor.enter()
        yield visitor
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()
        cluster.close()
    assert_no_traceback([cluster])


async def log_in(visitor: Visitor, user: str, password: str, *, succeeds: bool = True) -> None:
    await visitor.shows("/login")
    await visitor.fill("User", user)
    await visitor.fill("Password", password)
    button = visitor.page.get_by_role("button", name="Log in")
    if succeeds:
        async with visitor.page.expect_event("load"):
            await button.click()
    else:
        await button.click()


async def test_an_administrator_gives_a_user_rights(secured: Visitor) -> None:
    secured.expected_statuses = {401, 403}
    page = secured.page
    await page.goto(f"{secured.url}#/rights")
    await log_in(secured, SUPER, "wrong", succeeds=False)
    await page.locator(".problem", has_text="LOGIN_FAILED").wait_for()
    await log_in(secured, SUPER, PASSWORD)
    await secured.shows("/rights")

    await secured.button("Set a password").click()
    await secured.fill("Name", "alice")
    await secured.fill("Password", "wonder land")
    await secured.dialog_button("Save").click()
    await secured.says("alice can log in.")
    await secured.row("Users", "alice").wait_for()

    await secured.button("Add an ACL").click()
    await secured.fill("User", "User:alice")
    await page.get_by_label("Operation", exact=True).select_option("READ")
    await secured.fill("Name", "ord")
    await page.get_by_label("Name match", exact=True).select_option("PREFIXED")
    await secured.dialog_button("Add").click()
    right = page.get_by_role("grid", name="ACLs", exact=True).locator(".grid-body > [data-key]")
    await right.get_by_text("User:alice").wait_for()
    cluster = secured.cluster
    assert cluster.security is not None
    async with Admin(cluster.bootstrap, **cluster.security.options()) as admin:
        [acl] = await admin.describe_acls()
        assert (acl.principal, acl.operation, acl.resource_type) == (
            "User:alice",
            AclOperation.READ,
            AclResourceType.TOPIC,
        )
        assert (acl.resource_name, acl.pattern_type) == ("ord", PatternType.PREFIXED)
    async with Admin(cluster.bootstrap, **cluster.security.options("alice", "wonder land")) as admin:
        assert await admin.list_topics() == ["orders"]

    # The user sees only permitted resources, and gets an error for forbidden actions.
    await secured.button("Log out").click()
    await log_in(secured, "alice", "wonder land")
    await secured.open("/topics")
    await secured.row("Topics", "orders").wait_for()
    await secured.open("/rights")
    await page.locator(".problem", has_text="CLUSTER_AUTHORIZATION_FAILED").first.wait_for()

    await secured.button("Log out").click()
    await log_in(secured, SUPER, PASSWORD)
    await secured.open("/rights")
    async with Admin(cluster.bootstrap, **cluster.security.options()) as admin:
        literal = replace(acl, pattern_type=PatternType.LITERAL)
        await admin.create_acls([literal])
        right = right.filter(has_text="ord…")
        await right.get_by_role("button", name="Remove").click()
        await page.get_by_role("dialog").get_by_text("User:alice").wait_for()
        await page.keyboard.press("Enter")
        await page.get_by_role("dialog").wait_for(state="detached")
        assert set(await admin.describe_acls()) == {acl, literal}
        await right.get_by_role("button", name="Remove").click()
        await secured.dialog_button("Remove").click()
        await right.wait_for(state="detached")
        assert await admin.describe_acls() == [literal]


async def test_a_user_sees_only_the_subjects_that_an_administrator_has_allowed(secured: Visitor) -> None:
    secured.expected_statuses = {401, 403}
    page, cluster = secured.page, secured.cluster
    assert cluster.security is not None
    await page.goto(f"{secured.url}#/rights")
    await log_in(secured, SUPER, PASSWORD)
    await secured.button("Add an ACL").click()
    await secured.fill("User", "alice")
    await page.get_by_label("Resource", exact=True).select_option("SUBJECT")
    await secured.fill("Name", "orders-value")
    await secured.dialog_button("Add").click()
    right = page.get_by_role("grid", name="ACLs", exact=True).locator(".grid-body > [data-key]")
    assert (await right.inner_text()).split()[3:5] == ["SUBJECT", "orders-value"]
    async with cluster.security.admin() as admin:
        [acl] = await admin.describe_acls()
        assert (acl.resource_type, acl.resource_name) == (AclResourceType.TOPIC, "_schemas:orders-value")
        await admin.set_password("alice", PASSWORD)
        for subject, schema in {"orders-value": '"string"', "salaries-value": '"long"'}.items():
            await RegistryClient(admin.ask_registry).call("POST", f"/subjects/{subject}/versions", {"schema": schema})

    await secured.button("Log out").click()
    await log_in(secured, "alice", PASSWORD)
    await secured.open("/schemas")
    await secured.row("Subjects", "orders-value").get_by_text("Avro").wait_for()
    assert "salaries" not in await page.inner_text("main")
    await secured.fill("Search subjects", "salaries")
    await page.get_by_text("You see only the subjects on which you have a permission").wait_for()
    await secured.open("/schemas/orders-value")
    assert await page.locator(".payload").inner_text() == '"string"'
    await secured.open("/schemas/salaries-value")
    assert "a permission on the subject" in await page.locator(".problem.denied").inner_text()


async def test_the_forms_make_no_look_alike_and_name_what_a_user_leaves(secured: Visitor) -> None:
    secured.expected_statuses = {400, 401, 409}
    page, cluster = secured.page, secured.cluster
    assert cluster.security is not None
    dialog = page.get_by_role("dialog")
    async with cluster.security.admin() as admin:
        await admin.set_password("rita", "the leaked one")
        await admin.create_acls([each for number in range(60) for each in everything(f"user-{number}")])
        slow = QuotaOperation(key="request_percentage", value=0.0004)
        await admin.alter_client_quotas(
            [QuotaAlteration(entity=(QuotaEntityPart(entity_type="user", entity_name="rita"),), operations=(slow,))]
        )
        await page.goto(f"{secured.url}#/rights")
        await log_in(secured, SUPER, PASSWORD)
        await page.get_by_text("1 to 100 of 120").wait_for()

        await secured.button("Add an ACL").click()
        await secured.fill("User", " User:rita ")
        await secured.fill("Name", "orders ")
        for kind, name in (("CLUSTER", "kafka-cluster"), ("TOPIC", "orders ")):
            await page.get_by_label("Resource", exact=True).select_option(kind)
            assert await page.get_by_label("Name", exact=True).input_value() == name
        await secured.dialog_button("Add").click()
        await page.get_by_text("1 to 100 of 121").wait_for()
        await secured.fill("Search ACLs", "user-59")
        await page.get_by_role("grid", name="ACLs", exact=True).get_by_text("User:user-59").first.wait_for()

        await secured.row("Users", SUPER).get_by_role("button", name="Delete").click()
        await page.locator("#typed-name").fill(SUPER)
        await secured.dialog_button("Delete").click()
        await dialog.get_by_text("lock out the last administrator").wait_for()
        await secured.dialog_button("Cancel").click()

        await secured.row("Users", "rita").get_by_role("button", name="Delete").click()
        left = "ACL ALLOW READ TOPIC orders\nQuota request_percentage=0.0004"
        assert await dialog.locator(".payload").inner_text() == left
        await dialog.get_by_label("Remove these ACLs too").check()
        await page.locator("#typed-name").fill("rita")
        await admin.create_acls(everything("rita"))
        await secured.dialog_button("Delete").click()
        await dialog.get_by_text("have changed").wait_for()
        await admin.delete_acls([AclFilter(principal="User:rita", resource_name="*")])
        await secured.dialog_button("Delete").click()
        await dialog.wait_for(state="detached")
        assert await admin.describe_acls(AclFilter(principal="User:rita")) == []

        await secured.button("Set a password").click()
        await secured.fill("Password", "the new one")
        for name, why in (("*", "stands for every user"), ("User:bob", "is a principal"), ("rita\u200b", "invisible")):
            await secured.fill("Name", name)
            await secured.dialog_button("Save").click()
            await dialog.locator(".problem", has_text=why).wait_for()
        await secured.fill("Name", "rita ")
        await dialog.get_by_text("Quota request_percentage=0.0004").wait_for()
        await secured.dialog_button("Save").click()
        await secured.says("rita can log in. The name already had ACLs (0) and quotas (1)")
        assert [each.user for each in await admin.describe_user_scram_credentials()] == [SUPER, "rita"]

    await secured.open("/quotas?search=rit&sort=request_percentage")
    await page.get_by_role("grid", name="Quotas", exact=True).get_by_text("0.0004%").wait_for()
