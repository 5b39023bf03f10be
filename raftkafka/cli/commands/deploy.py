"""The options and the output of `rk deploy`."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from raftkafka._input_files import SECRETS, read_bounded
from raftkafka.cli.conflicts import one_value_each, was_typed
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.escaping import shell_command, shell_word
from raftkafka.operations.certificates import DAYS
from raftkafka.operations.terminal.output import counted, line, say, table

if TYPE_CHECKING:
    from raftkafka.operations.deploy.cluster import Cluster
    from raftkafka.operations.deploy.directory import Outcome
    from raftkafka.operations.deploy.wishes import Wishes

_OF_RESTART: Final = frozenset({"restart", "directory", "dry_run", "wait", "ssh"})
_OF_INSTALL: Final = frozenset({"prometheus", "rotate_secret", "found_again", "dry_run", "archive", "wait", "ssh"})


def _create_logins(context: click.Context, parameter: click.Parameter, server_properties: str | None) -> None:
    """What raftkafka-logins@.service runs."""
    if server_properties is not None:
        from raftkafka.operations.deploy.logins import create_first_logins
        from raftkafka.operations.terminal.session import run

        run(create_first_logins(server_properties))
        context.exit()


@click.command()
@click.argument("hosts", metavar="HOST...", nargs=-1)
@click.option("--install", is_flag=True, help="Bring the hosts up to date over SSH, one node at a time.")
@click.option("--restart", is_flag=True, help="Restart all nodes, one at a time. Alone, it changes nothing else.")
@click.option(
    "--out",
    "directory",
    metavar="DIR",
    type=click.Path(path_type=Path, file_okay=False),
    default="cluster",
    show_default=True,
    help="The cluster's directory. Keep it: later runs need its CA and its secrets.",
)
@click.option("--set", "pairs", metavar="KEY=VALUE", multiple=True, help="A setting for all nodes. KEY= removes it.")
@click.option(
    "--set-on",
    "host_pairs",
    metavar="HOST KEY=VALUE",
    nargs=2,
    multiple=True,
    help="A setting for one host, such as broker.rack.",
)
@click.option(
    "--renew", is_flag=True, help="Issue new certificates. Those that end within 30 days are renewed unasked."
)
@click.option(
    "--days",
    metavar="N",
    type=click.IntRange(1, 3_650),
    default=DAYS,
    show_default=True,
    help="How long new certificates are valid.",
)
@click.option("--registry", is_flag=True, help="Turn on the schema registry, on port 8081.")
@click.option("--backup", metavar="URL", help="Save the cluster continuously to this object store.")
@click.option(
    "--store-secret-file",
    type=click.Path(path_type=Path, dir_okay=False, exists=True),
    help="A file with the secret key of the object store.",
)
@click.option("--add", metavar="HOST", multiple=True, help="Add this host to those that the cluster has.")
@click.option("--replace", metavar="HOST", help="The one new host takes the node id of this host.")
@click.option(
    "--remove",
    metavar="HOST",
    multiple=True,
    help="Take this host out. Without --install: forget it, after rk cluster remove.",
)
@click.option(
    "--edited",
    type=click.Choice(["keep", "replace"]),
    help="What happens to an edited file that this run would change.  [default: refuse to run]",
)
@click.option(
    "--prometheus", metavar="HOST", help="Keep the Prometheus service of this host, or localhost, up to date."
)
@click.option("--rotate-secret", is_flag=True, help="Give the nodes a new cluster secret.")
@click.option("--found-again", is_flag=True, help="Begin an empty cluster, after all hosts have lost their data.")
@click.option("--dry-run", is_flag=True, help="Check the hosts and print the plan, but change nothing.")
@click.option(
    "--archive",
    metavar="FILE",
    type=click.Path(path_type=Path, dir_okay=False, exists=True),
    help="Install the program in this archive of make dist.  [default: this rk, with libraries from pip's index]",
)
@click.option(
    "--wait",
    metavar="SECONDS",
    type=click.IntRange(1, 1_000_000),
    default=600,
    show_default=True,
    help="How long a node may take to become ready, or to be allowed to stop.",
)
@click.option("--recover", is_flag=True, help="Rebuild a lost directory from the hosts.")
@click.option("--ssh", metavar="COMMAND", default="ssh", help="With options, as in 'ssh -l ubuntu'.  [default: ssh]")
@click.option("--create-logins", hidden=True, is_eager=True, expose_value=False, callback=_create_logins)
def deploy(directory: Path, install: bool, recover: bool, ssh: str, **given: Any) -> None:
    """Set up a secured cluster on three or more machines, or change it.

    HOST... are the names or addresses at which clients and nodes reach the machines. DIR remembers them and the settings,
    and gets the administrator's client settings. A profile with the name of the first host points to them.

    With --install, the command checks the hosts over SSH, shows its plan, and installs this version of raftkafka. It
    restarts only the nodes that need it, each when it is safe to stop. Repeat it to finish an interrupted run.

    Without --install it connects to nothing, and writes a bundle for each host, which install.sh installs.
    """
    from raftkafka.operations.deploy.directory import update

    _check_modes(install=install, recover=recover, restart=given["restart"])
    if given["restart"] and not install:
        from raftkafka.operations.deploy.remote.restart import restart

        cluster = restart(directory, _words_of(ssh), wait_s=given["wait"], is_dry=given["dry_run"])
        if not given["dry_run"]:
            line(f"All {len(cluster.nodes)} nodes are ready.")
        return
    wishes = _wishes(given, installs=install)
    if install:
        _install(directory, wishes, given, _words_of(ssh))
        return
    if recover:
        from raftkafka.operations.deploy.remote import recovery

        recovery.recover(directory, wishes.hosts, _words_of(ssh))
        wishes = replace(wishes, hosts=(), edited="replace")
    _report(directory, update(directory, wishes), is_recovered=recover)


def _check_modes(*, install: bool, recover: bool, restart: bool) -> None:
    for each in click.get_current_context().command.params:
        if not was_typed(each.name or ""):
            continue
        if recover and each.name not in ("hosts", "directory", "recover", "ssh"):
            raise click.UsageError(f"--recover only reads the hosts: run it alone, without {each.opts[0]}")
        needs_install = each.name not in _OF_RESTART if restart else each.name in _OF_INSTALL
        if needs_install and not install and not recover:
            raise click.UsageError(f"{'a list of hosts' if each.name == 'hosts' else each.opts[0]} needs --install")


def _wishes(given: Mapping[str, Any], *, installs: bool) -> Wishes:
    from raftkafka.operations.deploy.node_settings import REGISTRY, backup_settings
    from raftkafka.operations.deploy.wishes import Wishes

    settings = [
        *(_pair(each, "--set") for each in given["pairs"]),
        *(REGISTRY if given["registry"] else ()),
        *(() if given["backup"] is None else backup_settings(given["backup"])),
    ]
    host_pairs = [(host, _pair(text, "--set-on")) for host, text in given["host_pairs"]]
    return Wishes(
        hosts=tuple(given["hosts"]),
        added=tuple(given["add"]),
        replaced=given["replace"],
        removed=tuple(given["remove"]),
        settings=one_value_each(settings, "--set"),
        host_settings=one_value_each([((host, key), value) for host, (key, value) in host_pairs], "--set-on"),
        store_secret=read_bounded(given["store_secret_file"], SECRETS) if given["store_secret_file"] else None,
        renews=given["renew"],
        days=given["days"],
        edited=given["edited"],
        installs=installs,
    )


def _pair(text: str, option: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals or not key.strip():
        raise click.BadParameter("it must be KEY=VALUE", param_hint=option)
    return key.strip(), value.strip()


def _words_of(ssh: str) -> list[str]:
    try:
        return shlex.split(ssh) or ["ssh"]
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--ssh") from error


def _install(directory: Path, wishes: Wishes, given: Mapping[str, Any], ssh: Sequence[str]) -> None:
    from raftkafka.model.features import SUPPORTED
    from raftkafka.operations.deploy.node_settings import HTTP_PORT
    from raftkafka.operations.deploy.remote.run import Options, install

    options = Options(
        ssh=ssh,
        archive=given["archive"],
        prometheus=given["prometheus"],
        rotates_secret=given["rotate_secret"],
        founds_again=given["found_again"],
        restarts=given["restart"],
        is_dry=given["dry_run"],
        wait_s=given["wait"],
    )
    result = install(directory, wishes, options)
    status = result.status or {}
    for risk in status.get("risks", ()):
        say(f"{risk['severity']}: {risk['summary']}")
    if status.get("feature_level", SUPPORTED.highest) < SUPPORTED.highest:
        say("once you trust this release, rk cluster upgrade turns on its new formats; there is no rollback after that")
    if not result.had_work:
        line("Nothing to do: the hosts are up to date.")
    elif not options.is_dry:
        line(f"All {len(result.cluster.nodes)} nodes are ready.")
    if not options.is_dry and _offer_profile(directory, result.cluster, repeats=result.has_founded):
        line(f"The console: https://{result.cluster.nodes[0].address(HTTP_PORT)}/ as admin")
        line(f"Its password: {directory / 'secrets' / 'admin.password'}")
        line(f"The CA for clients and browsers: {directory / 'certs' / 'ca.pem'}")


def _offer_profile(directory: Path, cluster: Cluster, *, repeats: bool) -> bool:
    """Create the cluster's profile if it has none, and say how to use it. Return whether that was said.

    `repeats`: say so for an old one too. The profile is named after the first host: many directories are called `cluster`,
    and a pasted name must not reach another one.
    """
    from raftkafka.operations import profiles

    file = str(directory.resolve() / "admin.properties")
    try:
        name = profiles.name_of(file)
        if name is None:
            name = re.sub("[^A-Za-z0-9.]+", "-", cluster.nodes[0].host).strip("-")
            profiles.create(profiles.Profile(name=name, command_config=file))
        elif not repeats:
            return False
    except (ConfigurationError, OSError) as error:
        # The cluster is in order, so the run has not failed.
        if repeats:
            say(f"this directory gets no profile: {error}")
            line(f"For rk: export RK_COMMAND_CONFIG={shell_word(file)}")
        return repeats
    # A profile cannot be combined with these.
    others = " ".join(filter(os.environ.get, ("RK_BOOTSTRAP_SERVER", "RK_COMMAND_CONFIG")))
    line(f"For rk: {others and f'unset {others}; '}export RK_PROFILE={name}")
    line(f"For Kafka's scripts: --command-config {shell_word(file)}")
    return True


def _report(directory: Path, outcome: Outcome, *, is_recovered: bool) -> None:
    for note in outcome.notes:
        say(note)
    changed = {name.partition("/")[0] for name in outcome.written}
    rows = [
        (
            node.node_id,
            node.host,
            "voter" if node.votes else "observer",
            f"{outcome.expiries[node.host]:%Y-%m-%d}",
            "written" if node.host in changed else "unchanged",
        )
        for node in outcome.cluster.nodes
    ]
    table(("NODE", "HOST", "ROLE", "CERTIFICATE ENDS", "BUNDLE"), rows)
    line("")
    line(f"Wrote {counted(len(outcome.written), 'file')} to {directory}.")
    if changed & {node.host for node in outcome.cluster.nodes} and not is_recovered:
        line(f"To install them over SSH: {shell_command('rk deploy --install --out', directory)}")
        line(f"Or copy each written bundle, {directory / 'HOST'}, to its machine. Run there as root: install.sh BUNDLE")
    _offer_profile(directory, outcome.cluster, repeats="admin.properties" in changed)
    if "prometheus" in changed:
        line(f"For Prometheus: {directory / 'prometheus' / 'prometheus.yml'}")
