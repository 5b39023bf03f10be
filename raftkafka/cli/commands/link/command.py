"""The subcommands of `rk link`.

Writers are stopped while `promote` runs, so this module imports only what every subcommand needs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import click

from raftkafka.cli.admin import ask
from raftkafka.cli.commands.link import documents, promoting, report
from raftkafka.cli.commands.link.resend import resend
from raftkafka.cli.commands.link.rollback import finish_rollback, prepare_rollback
from raftkafka.cli.commands.link.salvage import salvage
from raftkafka.cli.commands.link.source import Source, source_options, throttle_option
from raftkafka.cli.options import cluster_options
from raftkafka.cli.questions import confirm_deletion, will_ask, yes_option
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.operations.terminal.ending import FAILED
from raftkafka.operations.terminal.output import as_json, counted, say, show

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.model.api.links import CheckLinkResponse

_MILLISECONDS: Final = click.IntRange(min=0, max=(1 << 31) - 1)


@click.group(no_args_is_help=True)
def link() -> None:
    """Follow another Kafka cluster, and take over from it.

    A link copies topics at the same offsets, with their configs, group offsets, ACLs and quotas. --bootstrap-server
    and --command-config name the cluster that follows; --from and --from-config name the source.

    A pattern matches whole names. A command that contacts the source may take 30 seconds longer than --timeout-ms.
    """


@link.command()
@click.argument("name", default="", metavar="[NAME]")
@source_options
@cluster_options
def check(name: str, bootstrap_server: str, timeout_ms: int, json: bool, **options: Any) -> int:
    """Say what cannot move from a source, and change nothing.

    With only a NAME, it checks the source of that link. Exits with 1 if a finding would prevent the link.

    The check also names users who need a new password, groups that cannot run here, such as streams groups, and
    limits that are lower here.

    If the link copies _schemas, the check parses its schemas, also deleted ones, for up to 13 seconds. The next check
    continues with the rest, unless the controller has changed.

    A schema that does not parse here is copied and served, but rk and the console cannot decode its records. The
    check reports up to 1,000 such schemas, and skips a registry of over 256 MiB. The controller needs
    raftkafka[registry] to parse schemas. In `rk link create`, the same check parses for only 6 seconds.
    """
    source = Source(**options)
    settings, access = (None, None) if name and not source.is_given else source.of_new_link()
    found = ask(bootstrap_server, timeout_ms, lambda admin: admin.check_link(settings, access, name=name))
    show(documents.examined(found) if json else report.examined(found))
    errors = report.error_count(found)
    if errors:
        say(f"{counted(errors, 'finding')} must be resolved before these topics can move")
    return FAILED if errors else 0


@link.command()
@click.argument("name")
@source_options
@throttle_option
@yes_option
@cluster_options
def create(name: str, bootstrap_server: str, timeout_ms: int, json: bool, **options: Any) -> None:
    """Check a source and start to follow it.

    The copied topics can be read, and refuse writes until they are promoted. The link never writes to the source.

    The password, key and certificates of --from-config are sent to the controller, so connect to this cluster with
    TLS. The nodes do not notice when the files change: use `rk link alter`. Without a truststore, each node trusts
    the CAs of its system. The link refuses ssl.crl.location and a file: URL as the token endpoint.

    Copied ACLs apply at once. On a terminal, the command asks first if they would take away access to this cluster or
    its own topics. It does not examine groups and transactional ids.
    """
    settings, access = Source(**options).of_new_link()
    if settings.copies_acls and will_ask():
        _confirm_lost_access(
            ask(bootstrap_server, timeout_ms, lambda admin: admin.check_link(settings, access, name=name))
        )
    found = ask(bootstrap_server, timeout_ms, lambda admin: admin.create_link(name, settings, access))
    done = f"link {name} follows {settings.bootstrap_servers}; see `{shell_command('rk link status', name)}`"
    show({"link": name, **documents.examined(found)} if json else [*report.examined(found), done])


def _confirm_lost_access(checked: CheckLinkResponse) -> None:
    """Copied ACLs apply at once, and stay when the link is deleted."""
    from raftkafka.model.api.links import LOST_ACCESS

    losses = [each.message for each in checked.findings if each.kind == LOST_ACCESS]
    if losses and not report.error_count(checked):
        for each in losses:
            say(each)
        click.confirm("The source's ACLs apply here at once. Create the link?", abort=True, err=True)


@link.command()
@click.argument("name", required=False)
@click.option("--partitions", is_flag=True, help="Show the offsets of each partition.")
@cluster_options
def status(name: str | None, partitions: bool, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Show the state, lag and problems of all links, or of one link and its topics.

    The lag counts offsets. A partition that has a lag and does not advance shows a problem within 30 seconds.

    A record counts as copied once it is committed here, so slow replicas add to the lag. If the source deletes records
    before they are copied, the link continues at the source's new log start.
    """
    links = ask(bootstrap_server, timeout_ms, lambda admin: admin.describe_links(name, include_partitions=partitions))
    if json:
        as_json({"links": [documents.described(each) for each in links]})
    else:
        report.show_links(links, with_topics=name is not None or partitions, with_partitions=partitions)


@link.command()
@click.argument("name")
@source_options
@throttle_option
@cluster_options
def alter(name: str, bootstrap_server: str, timeout_ms: int, json: bool, **options: Any) -> None:
    """Change the servers, credentials, patterns or throttle of a link.

    Only what is given changes. A pattern option replaces the whole list, and '' empties it. If the link logs
    in, new servers need --from-config too. New servers or credentials are tried first, and must lead to the same cluster.
    """
    source = Source(**options)
    if not source.is_given:
        raise click.UsageError("nothing to change: pass an option such as --throttle or --from-config")

    async def change(admin: Admin) -> None:
        (before,) = await admin.describe_links(name)
        settings = source.applied_to(before)
        await admin.alter_link(name, settings=None if settings == before.settings else settings, access=source.access)

    ask(bootstrap_server, timeout_ms, change)
    _print_done(name, "altered", json)


@link.command()
@click.argument("name")
@cluster_options
def pause(name: str, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Stop copying until the link is resumed.

    The lag is still measured.
    """
    ask(bootstrap_server, timeout_ms, lambda admin: admin.pause_link(name))
    _print_done(name, "paused", json)


@link.command()
@click.argument("name")
@cluster_options
def resume(name: str, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Continue to copy, and give stopped topics another try."""
    ask(bootstrap_server, timeout_ms, lambda admin: admin.resume_link(name))
    _print_done(name, "resumed", json)


@link.command()
@click.argument("name")
@click.option("--topic", "topics", metavar="TOPIC", multiple=True, help="Promote only this topic. May be repeated.")
@click.option("--force", is_flag=True, help="For a lost source: do not wait, and abort open transactions.")
@click.option(
    "--quiet-ms",
    metavar="N",
    type=_MILLISECONDS,
    default=1_000,
    show_default=True,
    help="How long the source must have taken no writes and no new group offsets.",
)
@click.option(
    "--wait-ms",
    metavar="N",
    type=_MILLISECONDS,
    default=60_000,
    show_default=True,
    help="How long to wait for a quiet source and a lag of zero.",
)
@cluster_options
def promote(
    name: str,
    topics: tuple[str, ...],
    force: bool,
    quiet_ms: int,
    wait_ms: int,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
) -> None:
    """Open the topics of a link for writes.

    Stop the source's producers and consumers first. The command waits until the source is quiet and the lag is zero,
    verifies the copy and takes the last group offsets. A promotion cannot be undone.

    Without --force, no topic opens before all named ones are verified. Meanwhile, producers get a retriable error. New
    records begin at each partition's end offset, which includes one marker for each transaction that --force has
    aborted.

    If a producer has stopped within a transaction, wait for its transaction.timeout.ms, or start it and stop it
    cleanly. Only the start offsets of a share group are copied, so its delivery counts start over.

    With --force, it opens each topic whose replicas here allow it. If others remain, it names them and exits with 1.
    Without --topic, it then also pauses the link.

    MISSING then counts the offsets that the source is known to have had beyond the copy. The source may have taken
    more after its last answer, so 0 does not prove that nothing is lost. After a timeout or Ctrl-C, repeat the
    command.
    """
    promoting.promote(
        name,
        lambda on_wait: ask(
            bootstrap_server,
            timeout_ms,
            lambda admin: admin.promote_link(
                name, topics, force=force, quiet_ms=quiet_ms, timeout_ms=wait_ms, on_wait=on_wait
            ),
        ),
        is_forced=force,
        json=json,
    )


link.add_command(salvage)
link.add_command(resend)
link.add_command(prepare_rollback)
link.add_command(finish_rollback)


@link.command()
@click.argument("name")
@click.option(
    "--delete-topics", is_flag=True, help="Also delete this cluster's copies of the topics that are not promoted."
)
@yes_option
@cluster_options
def delete(name: str, delete_topics: bool, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Remove a link and its credentials.

    Promoted topics, group offsets, ACLs and quotas stay.
    """
    from raftkafka.cli.commands.link.losses import losses_of
    from raftkafka.client.admin.asked_topics import AskedTopics

    asked = AskedTopics()

    async def delete_it(admin: Admin) -> None:
        await asked.check_same(admin)
        await admin.delete_link(name, delete_topics=delete_topics)

    confirm_deletion(lambda it: losses_of(it, name, asked, with_topics=delete_topics), bootstrap_server, timeout_ms)
    try:
        ask(bootstrap_server, timeout_ms, delete_it)
    except ApiError as error:
        if error.code is not ErrorCode.POLICY_VIOLATION or delete_topics:
            raise
        raise ApiError(error.code, f"{error.message} (--delete-topics)") from error
    _print_done(name, "deleted", json)


def _print_done(name: str, action: str, json: bool) -> None:
    show({"link": name, "action": action} if json else [f"link {name} is {action}"])
