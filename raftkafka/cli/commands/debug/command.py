"""`rk debug bundle`: its options, and which cluster and hosts they name."""

from __future__ import annotations

import os
import platform
import shlex
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click
from click.core import ParameterSource

from raftkafka import __version__
from raftkafka.cli.cluster_choice import as_variables, profile_in_use
from raftkafka.cli.conflicts import was_typed
from raftkafka.cli.options import bootstrap_option, node_option, timeout_option
from raftkafka.operations.terminal.output import counted, line, say

if TYPE_CHECKING:
    from raftkafka.cli.commands.debug.bundle import Bundle
    from raftkafka.cli.commands.debug.from_cluster import Access
    from raftkafka.operations.deploy.cluster import Cluster

_DAY_S: Final = 24 * 60 * 60


@click.group(no_args_is_help=True)
def debug() -> None:
    """Collect versions, settings, status, metrics and logs for a bug report."""


@debug.command()
@click.argument("archive", metavar="[ARCHIVE]", type=click.Path(path_type=Path, dir_okay=False), required=False)
@click.option(
    "--deployment",
    "directory",
    metavar="DIR",
    type=click.Path(path_type=Path, file_okay=False),
    default="cluster",
    show_default=True,
    help="The directory of rk deploy, which names the hosts.",
)
@click.option("--ssh", metavar="COMMAND", default="ssh", help="With options, as in 'ssh -l ubuntu'.  [default: ssh]")
@click.option(
    "--since",
    metavar="SECONDS",
    type=click.IntRange(1, 10**9),
    default=_DAY_S,
    help="How far back the logs reach, such as 2h.  [default: 1d]",
)
@bootstrap_option
@node_option
@timeout_option
def bundle(
    archive: Path | None,
    directory: Path,
    ssh: str,
    since: int,
    bootstrap_server: str,
    server_properties: str | None,
    timeout_ms: int,
) -> int:
    """Write one archive about all nodes, without secrets or records.

    ARCHIVE is a new file, by default raftkafka-debug-TIME.tar.gz. It gets the cluster's status, its topics and groups, and
    each node's version, settings and metrics. For a cluster of rk deploy, it also gets each host's journal, unit, build
    and settings file over SSH, even if the cluster is down. Unless you name a cluster, the command takes the one in DIR.

    The command changes nothing. What it cannot get is named on the screen and in missing.txt, and the exit code is 1
    only if it gets nothing. It lists only the topics and groups that your user may describe. Each file has at most 8 MiB.

    Only the values of known, harmless settings are shown, and passwords, keys and tokens are removed from all files.
    The names of hosts, users, topics and groups stay, and a password that is a common word can be guessed from the
    places where it is hidden. So read the archive before you publish it.
    """
    from raftkafka.cli.commands.debug import from_cluster, from_hosts
    from raftkafka.cli.commands.debug.bundle import Bundle
    from raftkafka.client.connection.address import parse_bootstrap
    from raftkafka.operations.deploy import packaged
    from raftkafka.operations.deploy.remote.session import Ssh
    from raftkafka.operations.terminal.session import run

    now = datetime.now(UTC)
    archive = archive or Path(f"raftkafka-debug-{now:%Y%m%d-%H%M%S}.tar.gz")
    if os.path.lexists(archive) or not os.access(archive.parent, os.W_OK):
        raise click.BadParameter(f"{archive} exists, or its directory is not writable", param_hint="ARCHIVE")
    try:
        ssh_command = shlex.split(ssh) or ["ssh"]
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--ssh") from error
    servers = bootstrap_server if server_properties or _is_cluster_named() else None
    if servers is not None:
        parse_bootstrap(servers)  # a wrong address is a mistake in the command, and not a cluster that is down
    cluster = _deployment(directory, servers)

    found = Bundle()
    found.secrets.learn_variables(os.environ)
    if cluster is not None:
        from_hosts.learn_directory(directory, cluster, found)
    with found.trying("the cluster's status, the running settings and the metrics"):
        own = directory / "admin.properties" if cluster is not None and servers is None else None
        access = _access(found, own, bootstrap_server, server_properties, timeout_ms)
        say("asking the cluster")
        run(from_cluster.collect(found, access, _origins(cluster) if _is_about(cluster, servers) else {}))
    if cluster is None:
        found.lacks("the logs", "add them by hand, or name the directory of rk deploy with --deployment")
    else:
        hosts = Ssh(ssh_command, packaged.kit())
        for node in (*cluster.nodes, *(each for each in cluster.leaving if each.node_id not in _origins(cluster))):
            say(f"reading {node.host}")
            from_hosts.collect(found, hosts, node, since)
    return _finish(found, archive, now)


def _is_cluster_named() -> bool:
    source = click.get_current_context().get_parameter_source
    names = ("bootstrap_server", "command_config")
    return profile_in_use() is not None or any(source(each) is not ParameterSource.DEFAULT for each in names)


def _deployment(directory: Path, servers: str | None) -> Cluster | None:
    """The default directory counts only if it describes the cluster that the command asks."""
    from raftkafka._input_files import SETTINGS, read_bounded
    from raftkafka.operations.deploy.cluster import FILE, decode

    path = directory / FILE
    if not path.exists():
        if was_typed("directory"):
            raise click.BadParameter(f"{directory} has no {FILE}", param_hint="--deployment")
        return None
    cluster = decode(read_bounded(path, SETTINGS), str(path))
    return cluster if was_typed("directory") or _is_about(cluster, servers) else None


def _is_about(cluster: Cluster | None, servers: str | None) -> bool:
    """Whether the servers are hosts of the deployment. The login of another cluster must not be sent to those."""
    if cluster is None or servers is None:
        return cluster is not None
    hosts = {each.rpartition("://")[2].rpartition(":")[0].strip(" []").lower() for each in servers.split(",")}
    return any(node.host in hosts for node in cluster.nodes)


def _origins(cluster: Cluster | None) -> dict[int, str]:
    from raftkafka.client.http_request import origin
    from raftkafka.operations.deploy.node_settings import HTTP_PORT

    return {node.node_id: origin("https", node.host, HTTP_PORT) for node in (cluster.nodes if cluster else ())}


def _access(found: Bundle, own: Path | None, servers: str, server_properties: str | None, timeout_ms: int) -> Access:
    """`own` is the deployment's client settings, if they stand for the options."""
    from raftkafka.cli.admin import client_of
    from raftkafka.cli.command_config import COMMAND_CONFIG, client_options
    from raftkafka.cli.commands.debug.from_cluster import Access
    from raftkafka.cli.commands.debug.settings import learn_settings
    from raftkafka.operations import cluster_variables

    meta, variables = click.get_current_context().meta, as_variables(servers)
    if own is not None:
        servers, meta[COMMAND_CONFIG] = cluster_variables.with_file(None, str(own))
        variables |= {cluster_variables.SERVERS: servers, cluster_variables.CONFIG: str(own)}
    learn_settings(meta.get(COMMAND_CONFIG, {}).items(), found.secrets)
    servers, client = client_of(servers, timeout_ms, server_properties=server_properties)
    options = {} if server_properties else client_options()
    found.secrets.learn(options.get("sasl_plain_password") or "")  # the file may have only a placeholder
    login = ["--server-properties", server_properties] if server_properties else []
    return Access(client=client, options=options, variables=variables, node_login=login, timeout_ms=timeout_ms)


def _finish(found: Bundle, archive: Path, now: datetime) -> int:
    missing = found.missing()
    for each in missing:
        say(f"missing: {each}")
    if not found:
        say("nothing was collected, so there is no archive")
        return 1
    found.add("about.txt", f"{now:%FT%TZ}\nrk {__version__}\nPython {sys.version}\n{platform.platform()}")
    found.write(archive)
    line(f"Wrote {archive}: {counted(len(found), 'file')}" + (f", {len(missing)} missing." if missing else "."))
    return 0
