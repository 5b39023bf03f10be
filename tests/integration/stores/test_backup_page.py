"""The console's page Backup with a real S3 server: the command that it writes restores that point."""

from __future__ import annotations

import re
import shlex

import pytest

from raftkafka.client import Admin
from tests.support.backups import until_saved, with_backup
from tests.support.chromium import visiting
from tests.support.links.linked import write
from tests.support.rk import rk_async
from tests.support.stores.object_stores import MinIO, isolated


@isolated
@pytest.mark.timeout(300)
async def test_a_listed_point_is_restored_and_stays_listed_while_the_store_is_down(new_cluster, tmp_path):
    with MinIO(tmp_path / "store") as store:
        cluster = new_cluster(1, {**with_backup(tmp_path), **store.properties("site")})
        cluster.start()
        await cluster.ready()
        await cluster.create_topic("-t", replicas=1)
        await write(cluster, "-t", 3)
        async with Admin(cluster.bootstrap) as admin, visiting(cluster, tmp_path, timezone_id="Asia/Seoul") as visitor:
            page = visitor.page
            await until_saved(admin)
            await visitor.open("/backup")
            points = visitor.card("Restore points")
            await points.get_by_text("in s3://tier/site").wait_for()
            await visitor.screenshot("points")
            newest = points.locator(".grid-body > .grid-row", has_text="complete").first
            time = await newest.locator(".num").inner_text()
            assert re.fullmatch(r"[\d-]+T[\d:.]+\+09:00", time)
            await write(cluster, "-t", 2)
            await until_saved(admin)

            await newest.get_by_role("button", name="Restore command").click()
            command = page.locator("dialog pre")
            await visitor.fill("Topic", "it's $(odd) a")
            assert shlex.split(await command.inner_text())[3:7] == ["--topic", "it's $(odd) a", "--at", time]
            await visitor.fill("Topic", "-t")
            await visitor.fill("New name", "back")
            await visitor.screenshot("command")
            await rk_async(*shlex.split(await command.inner_text())[1:], servers=cluster.bootstrap)
            assert (await cluster.read_all("back"))[0] == (await cluster.read_all("-t"))[0][:3]
            await page.keyboard.press("Escape")

            store.kill()
            visitor.expected_statuses |= {503, 504}
            await visitor.button("Refresh").click()
            await points.get_by_role("alert").wait_for()
            assert await newest.locator(".num").inner_text() == time
            await page.get_by_text("The backup is behind").wait_for()
            assert "made-up" not in await page.content()
