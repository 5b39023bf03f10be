"""Decides which cluster a command talks to, and with which client properties.

Invariants: a profile gives both the address and the properties, or neither, so its login reaches no other cluster. No
stored state selects a profile: a command without --profile and RK_PROFILE behaves as if there were none.
"""

from __future__ import annotations

import os
from typing import Final

import click
from click.core import ParameterSource

from raftkafka.operations import cluster_variables
from raftkafka.operations.terminal.output import say

_PARAMETERS: Final = ("bootstrap_server", "command_config", "server_properties")
"""The options that name a cluster without a profile. `conflicts.py` refuses them beside --profile."""
_GIVEN: Final = "raftkafka.given."
_OWN_SERVERS: Final = "raftkafka.profile_servers"
_PROFILE: Final = "raftkafka.profile"


def remember(context: click.Context, parameter: click.Parameter, value: str | None) -> None:
    """The callback of the eager options, which keeps their values for `chosen_servers`."""
    context.meta[f"{_GIVEN}{parameter.name}"] = value


def chosen_servers(context: click.Context, parameter: click.Parameter, servers: str) -> str:
    """The callback of --bootstrap-server. It also reads the properties that `command_config.client_options` uses."""
    if context.resilient_parsing:  # The shell asks for completions.
        return servers
    if (name := _chosen_profile(context)) is not None:
        return _use_profile(context, name)
    if path := context.meta.get(f"{_GIVEN}command_config"):
        return _use_file(context, path, servers)
    return servers


def check_destination(servers: str) -> None:
    """Raise UsageError if the running command is about to send its profile's login to other servers."""
    context = click.get_current_context(silent=True)
    if context is not None and context.meta.get(_OWN_SERVERS, servers) != servers:
        raise click.UsageError(
            f"a profile's login is not sent to {servers}: pass --bootstrap-server and --command-config instead"
        )


def profile_in_use() -> str | None:
    """The name of the running command's profile, if it has one."""
    return click.get_current_context().meta.get(_PROFILE)


def as_variables(servers: str) -> dict[str, str]:
    """The variables that lead another process to the running command's cluster. An empty one counts as unset."""
    context, variables = click.get_current_context(), dict.fromkeys(cluster_variables.VARIABLES, "")
    if (name := profile_in_use()) is not None:
        return variables | {cluster_variables.PROFILE: name}
    path = context.meta.get(f"{_GIVEN}command_config")
    return variables | {
        cluster_variables.SERVERS: servers,
        cluster_variables.CONFIG: os.path.abspath(path) if path else "",
    }


def _chosen_profile(context: click.Context) -> str | None:
    name: str | None = context.meta.get(f"{_GIVEN}profile")
    if name is None or context.get_parameter_source("profile") is ParameterSource.COMMANDLINE:
        return name
    # click handles typed options first, so each of them has its source by now, unless --bootstrap-server is typed too.
    if any(context.get_parameter_source(each) is ParameterSource.COMMANDLINE for each in _PARAMETERS):
        return None
    if (conflict := cluster_variables.conflict()) is not None:
        raise click.UsageError(f"{conflict}, or pass --profile", context)
    return name


def _use_profile(context: click.Context, name: str) -> str:
    from raftkafka.cli.command_config import COMMAND_CONFIG
    from raftkafka.operations import profiles

    servers, properties = profiles.load(name).resolve()
    context.meta[_PROFILE] = name
    if properties:
        context.meta[COMMAND_CONFIG] = properties
        context.meta[_OWN_SERVERS] = servers
    if context.get_parameter_source("profile") is ParameterSource.ENVIRONMENT:
        # The command line does not show the cluster, so this line does, before anything is changed or asked.
        say(f"using profile {name} ({servers})")
    return servers


def _use_file(context: click.Context, path: str, servers: str) -> str:
    """The file may also supply the servers."""
    from raftkafka.cli.command_config import COMMAND_CONFIG

    is_given = context.get_parameter_source("bootstrap_server") is not ParameterSource.DEFAULT
    servers, context.meta[COMMAND_CONFIG] = cluster_variables.with_file(servers if is_given else None, path)
    return servers
