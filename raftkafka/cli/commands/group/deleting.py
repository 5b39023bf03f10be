"""`rk group delete` and `delete-offsets`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from raftkafka.cli.admin import with_admin
from raftkafka.cli.commands.group.reset import is_share_group
from raftkafka.cli.options import cluster_options
from raftkafka.cli.questions import confirm_deletion, yes_option
from raftkafka.operations.terminal.output import as_json, joined, line, say

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


@click.command()
@click.argument("groups", metavar="GROUP...", nargs=-1, required=True)
@yes_option
@cluster_options
def delete(groups: Sequence[str], bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Delete empty groups and their offsets.

    Names their configs and ACLs, which stay.
    """
    from raftkafka.client.admin.group_leftovers import Leftovers, acl_text, leftovers_of

    async def remove(admin: Admin) -> dict[str, Leftovers]:
        found = {each: await leftovers_of(admin, each) for each in groups}
        await admin.delete_groups(groups)
        return found

    confirm_deletion([f"group {each} with its offsets in all topics" for each in groups], bootstrap_server, timeout_ms)
    leftovers = with_admin(bootstrap_server, timeout_ms, remove)
    if json:
        as_json({"deleted": list(groups)})
    else:
        for each in groups:
            line(f"Deleted group {each}.")
    for name, (configs, acls) in leftovers.items():
        for kind, texts in (("configs", list(configs or ())), ("ACLs", [acl_text(each) for each in acls or ()])):
            if texts:
                say(f"these {kind} stay, and apply to a new group {name}: {', '.join(texts)}")


@click.command("delete-offsets")
@click.argument("name", metavar="GROUP")
@click.option("--topic", "topics", metavar="TOPIC[:P,P]", multiple=True, required=True, help="May be repeated.")
@yes_option
@cluster_options
def delete_offsets(name: str, topics: Sequence[str], bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Delete a group's offsets for a topic that none of its members reads.

    A share group must be empty, and forgets whole topics only.
    """
    from raftkafka.client.types import TopicPartition
    from raftkafka.operations.text_formats.reset_scope import scope_of

    scope = scope_of(topics)

    async def forget(admin: Admin) -> list[TopicPartition]:
        if await is_share_group(admin, name):
            if any(numbers is not None for _, numbers in scope):
                raise click.BadParameter("a share group forgets whole topics only", param_hint="--topic")
            names = {topic for topic, _ in scope}
            wanted = [each for each in sorted(await admin.list_share_group_offsets(name)) if each.topic in names]
            await admin.delete_share_group_offsets(name, [each.topic for each in wanted])
            return wanted
        committed = await admin.list_consumer_group_offsets(name, include_negative=True)
        wanted = [
            each
            for topic, numbers in scope
            for each in (
                [each for each in sorted(committed) if each.topic == topic]
                if numbers is None
                else [TopicPartition(topic, number) for number in numbers]
            )
        ]
        if wanted:
            await admin.delete_consumer_group_offsets(name, wanted)
        return wanted

    places = [topic if numbers is None else f"{topic}, partition {joined(numbers)}" for topic, numbers in scope]
    confirm_deletion([f"the offsets of group {name} in topic {each}" for each in places], bootstrap_server, timeout_ms)
    forgotten = with_admin(bootstrap_server, timeout_ms, forget)
    if json:
        as_json({"group": name, "deleted": [{"topic": each.topic, "partition": each.partition} for each in forgotten]})
    elif not forgotten:
        line(f"Group {name} has committed nothing there.")
    else:
        for each in forgotten:
            line(f"Deleted the offset of group {name} in {each}.")
