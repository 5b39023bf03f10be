"""Every command in the alert runbooks works against three nodes, broken as each page specifies."""

from __future__ import annotations

import re
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from raftkafka.cli.commands.link.access import access_of
from raftkafka.client import Admin, Consumer, TopicPartition
from raftkafka.operations.certificates import issue_into
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import client_properties as parsed
from tests.manual.runbooks.pages import RUNBOOKS, Command, Runner, names, not_printed, steps
from tests.manual.runbooks.secured import client_properties, found
from tests.support.clusters import Cluster
from tests.support.groups.failing_jobs import LETTERS, QUEUE, create_letters, create_queue, lose, work
from tests.support.late_schedule import REMINDERS, miss_target
from tests.support.links.linked import LINK, caught_up, follow, stop_topic, throttle, write
from tests.support.monitoring.prometheus_server import RULES
from tests.support.nodes.fixtures import QUICK as QUICK_GROUPS
from tests.support.open_transactions import HOUR_MS, leave_hanging
from tests.support.waiting import eventually

PAGES = sorted(
    {
        Path(rule["annotations"]["runbook_url"]).stem
        for group in yaml.safe_load((RULES / "alerts.yml").read_text())["groups"]
        for rule in group["rules"]
    }
)
QUICK = "node-down"
"""CI runs only this page. Breaking and repairing a cluster for each of the others takes minutes."""
LINKS = "link-lagging"
"""This page needs a second cluster."""
BACKUP = "backup-is-old"
"""`test_backup_page.py` runs this page on a cluster that has a backup."""
AT_RISK = "at-risk"
"""This page mends the topic with a single replica, which other pages need."""
FORM = re.compile(r"# [^\n]+ \(RaftKafka[\w, ]+\)\n\n\w.+?```console\n.+?\n## What to do\n.+\n## Verify\n", re.DOTALL)
"""The symptom and its alerts, their meaning, commands that find the cause, the remedy and its check."""


def page(name: str) -> str:
    return (RUNBOOKS / f"{name}.md").read_text(encoding="utf-8")


@pytest.mark.parametrize("name", PAGES)
@pytest.mark.long
def test_every_alert_has_a_page_of_one_form(name: str) -> None:
    text = page(name)
    assert FORM.match(text)
    commands = [step for step in steps(text) if isinstance(step, Command)]
    assert len(commands) >= 3
    assert f"]({name}.md)" in page("README")


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "pages",
    [
        pytest.param([QUICK], id=QUICK, marks=pytest.mark.long),
        pytest.param([AT_RISK], id=AT_RISK),
        pytest.param([page for page in PAGES if page not in (QUICK, LINKS, BACKUP, AT_RISK)], id="others"),
    ],
)
async def test_every_command_works(new_site, tmp_path: Path, pages: list[str]) -> None:
    for program in ("curl", "jq"):
        if shutil.which(program) is None:
            pytest.skip(f"{program} is missing")
    cluster = new_site(3, QUICK_GROUPS)
    await found(cluster)
    await prepare(cluster)

    async def hanging(topic: str) -> None:
        await leave_hanging(cluster, topic, written_ms_ago=HOUR_MS)

    async def dead_letter() -> None:
        await create_queue(cluster)
        await create_letters(cluster)
        await work(cluster)
        await eventually(lambda: has_letters(cluster), "the letter is written")

    async def blocked_letter() -> None:
        """Follows `dead_letter`."""
        async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
            await admin.delete_topics([LETTERS])
        await work(cluster, [b"fail", b"good"])

    faults = {
        "hanging": hanging,
        "dead-letter": dead_letter,
        "blocked-letter": blocked_letter,
        "lost-records": lambda: lose(cluster),
        "missing-target": lambda: miss_target(cluster),
    }
    queue = {"QUEUE": QUEUE, "LETTERS": LETTERS, "TARGET": REMINDERS}
    for name in pages:
        runner = Runner(cluster, tmp_path / name, lambda node_id: {**names(cluster, node_id), **queue}, steps=faults)
        try:
            await runner.run(page(name))
        except AssertionError as error:
            raise AssertionError(f"{name}.md: {error}") from error
        await cluster.ready()
        await cluster.wait_isr_full("orders")


@pytest.mark.timeout(300)
async def test_every_command_for_links_works(new_site, tmp_path: Path) -> None:
    if shutil.which("jq") is None:
        pytest.skip("jq is missing")
    source, cluster = new_site(1, {}), new_site(1, {})
    await found(source)
    await found(cluster)
    await follow(source, cluster, ["orders", "payments"], access_of(parsed(read_file(client_properties(source)))))

    async def lagging() -> None:
        await throttle(cluster, 1_000)
        await write(source, "payments", 3_000, size=1_000)

    async def recreated() -> None:
        await stop_topic(source, cluster, "orders")
        await source.create_topic("orders")
        await write(source, "orders", 7)

    own = {"LINK": LINK, "TOPIC": "orders", "SOURCE": source.bootstrap}
    runner = Runner(
        cluster,
        tmp_path / LINKS,
        lambda _: own,
        steps={"lagging": lagging, "recreated": recreated},
        node_id=1,
    )
    await runner.run(page(LINKS))
    await caught_up(source, cluster, "orders")


async def has_letters(cluster: Cluster) -> bool:
    return bool((await cluster.read_all(LETTERS))[0])


async def prepare(cluster: Cluster) -> None:
    """Create the topic and the group that the pages use, and a topic with a single replica."""
    await cluster.create_topic("orders", partitions=3)
    await cluster.create_topic("single", partitions=3, replicas=1)
    issue_into(cluster.directory / "certs", "node-3", hosts=["localhost", "127.0.0.1"], days=10)
    async with cluster.load("orders", 3) as load:
        await load.more(50)
        await load.end()
    async with Consumer(
        cluster.bootstrap, group_id="billing", enable_auto_commit=False, **cluster.client_options
    ) as consumer:
        places: Any = [TopicPartition("orders", partition) for partition in range(3)]
        consumer.assign(places)
        await consumer.commit(dict.fromkeys(places, 20))


@pytest.mark.long
def test_commands_that_write_a_nodes_files_run_as_its_user() -> None:
    """The service could not open files that root has created."""
    writing = re.compile(r"rk (rebuild (begin|join)|log (adopt|replay|repair)) ")
    every = [step for path in RUNBOOKS.glob("*.md") for step in steps(page(path.stem)) if isinstance(step, Command)]
    commands = [each.text for each in every if writing.search(each.text)]
    assert commands
    assert [each for each in commands if not each.startswith("runuser -u raftkafka -- rk ")] == []


@pytest.mark.long
def test_what_is_printed_is_compared() -> None:
    assert not_printed(["a ... c", "d"], "x\na b c\nd\n") is None
    assert not_printed(["d", "a ... c"], "x\na b c\nd\n") == "a ... c"
    assert not_printed(["3  fenced"], "3     fenced") is None
    assert not_printed(["3 fenced"], "3 active") == "3 fenced"


@pytest.mark.long
def test_steps_of_a_page() -> None:
    text = "x\n<!-- test: kill 3 -->\n```console\n$ one \\\n> two\nout\n$ three   # exits with 7\n```\n```sh\n$ not ours\n```\n"
    kill, one, three = steps(text)
    assert kill.words == ("kill", "3")
    assert (one.text, one.prints, one.exit_code) == ("one \\\ntwo", ["out"], 0)
    assert three.exit_code == 7
