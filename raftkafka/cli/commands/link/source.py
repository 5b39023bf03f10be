"""The options that describe the source of a link and what is copied from it."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

import click

if TYPE_CHECKING:
    from raftkafka.model.api.links import DescribedLink, LinkSettings, SourceAccess

_SERVERS: Final = "bootstrap.servers"

throttle_option: Final = click.option(
    "--throttle",
    "throttled_rate",
    metavar="BYTES_PER_S",
    type=click.IntRange(min=0, max=(1 << 63) - 1),
    help="What all nodes together may copy. 0, the default of a new link, is no limit.",
)


def source_options[Command: Callable[..., Any]](command: Command) -> Command:
    """The arguments of `Source`. Apart from the first two, they are named like the fields of `LinkSettings`."""

    def patterns(option: str, name: str, text: str) -> Any:
        return click.option(option, name, metavar="REGEX", multiple=True, help=f"{text} May be repeated.")

    options = (
        click.option(
            "--from",
            "servers",
            metavar="HOST:PORT,...",
            help=f"Brokers of the source cluster.  [default: {_SERVERS} in --from-config]",
        ),
        click.option(
            "--from-config",
            "path",
            metavar="FILE",
            type=click.Path(dir_okay=False),
            help="A client properties file for the source: security.protocol, ssl.*, sasl.*. It is read on this machine.",
        ),
        patterns("--topics", "topics", "The topics to copy; a new link copies all."),
        patterns("--exclude-topics", "excluded_topics", "Topics to leave out."),
        patterns(
            "--groups", "groups", "The groups whose offsets are copied; a new link copies all, and '' means none."
        ),
        patterns("--exclude-groups", "excluded_groups", "Groups to leave out."),
        click.option("--acls/--no-acls", "copies_acls", default=None, help="Copy the ACLs; a new link does."),
        click.option("--quotas/--no-quotas", "copies_quotas", default=None, help="Copy the quotas; a new link does."),
    )
    for option in reversed(options):
        command = option(command)
    return command


class Source:
    """What a command line says about a link. Raises click.UsageError, ConfigurationError and OSError."""

    def __init__(self, *, servers: str | None, path: str | None, **fields: Any) -> None:
        if any(isinstance(value, tuple) and "" in value and any(value) for value in fields.values()):
            raise click.UsageError("'' empties a list of patterns, and cannot be combined with other patterns")
        self._changes: dict[str, Any] = {
            name: tuple(filter(None, value)) if isinstance(value, tuple) else value
            for name, value in fields.items()
            if value is not None and value != ()
        }
        if self._changes.get("topics") == ():
            raise click.BadParameter("an empty pattern selects no topic", param_hint="--topics")
        self._protocol: str | None = None
        self.access: SourceAccess | None = None
        """None without a properties file."""
        given = {} if path is None else _properties_in(path)
        if servers is not None:
            self._set_servers(servers, "--from")
        elif _SERVERS in given:
            from raftkafka.operations.client_properties.security import client_properties

            properties = client_properties(given)
            self._set_servers(properties.take(_SERVERS) or "", properties.label(_SERVERS))
        if path is not None:
            self.access = self._access_of(given)

    @property
    def is_given(self) -> bool:
        return bool(self._changes) or self.access is not None

    def of_new_link(self) -> tuple[LinkSettings, SourceAccess]:
        from raftkafka.model.api.links import LinkSettings

        if "bootstrap_servers" not in self._changes:
            message = f"the source is missing: pass --from HOST:PORT, or set {_SERVERS} in the file of --from-config"
            raise click.UsageError(message, click.get_current_context())
        return LinkSettings(**self._changes), self.access or self._access_of({})

    def applied_to(self, link: DescribedLink) -> LinkSettings:
        """The link's settings with the given ones in their place."""
        if self.access is None and self._protocol not in (None, link.security_protocol):
            message = f"link {link.name} uses {link.security_protocol}; pass --from-config to use {self._protocol}"
            raise click.UsageError(message, click.get_current_context())
        return dataclasses.replace(link.settings, **self._changes)

    def _set_servers(self, text: str, label: str) -> None:
        from raftkafka.client.connection.address import parse_bootstrap, protocol_of
        from raftkafka.model.errors import ConfigurationError

        if "@" in text:
            raise ConfigurationError(f"{label}: must not hold a user or a password; put them in the sasl.* properties")
        try:
            addresses = parse_bootstrap(text)
        except ConfigurationError as error:
            raise ConfigurationError(label + str(error).removeprefix("bootstrap_servers")) from error
        self._protocol = protocol_of(text)
        self._changes["bootstrap_servers"] = ",".join(
            [f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host, port in addresses]
        )

    def _access_of(self, given: Mapping[str, str]) -> SourceAccess:
        """A prefix of the servers, as in SSL://host:9093, stands in for `security.protocol`."""
        from raftkafka.cli.commands.link.access import access_of
        from raftkafka.operations.client_properties.security import PROTOCOL, client_properties

        if self._protocol is not None:
            given = {PROTOCOL: self._protocol, **given}
            properties = client_properties(given)
            if (properties.take(PROTOCOL) or "").upper() != self._protocol:
                raise properties.error(PROTOCOL, f"differs from the {self._protocol}:// in front of the servers")
        return access_of(client_properties(given))


def _properties_in(path: str) -> dict[str, str]:
    from raftkafka.operations.client_properties.files import read_file

    return read_file(path)
