"""The environment variables that choose a cluster, for `rk` and for tasks alike.

Every command imports this module, so it imports the readers of files only when it needs them.
"""

from __future__ import annotations

import os
from typing import Final

DEFAULT_BOOTSTRAP: Final = "localhost:9092"
PROFILE: Final = "RK_PROFILE"
SERVERS: Final = "RK_BOOTSTRAP_SERVER"
CONFIG: Final = "RK_COMMAND_CONFIG"
VARIABLES: Final = (PROFILE, SERVERS, CONFIG)


def conflict() -> str | None:
    """Why the variables choose no cluster. Either one may be the one that was forgotten, so neither wins."""
    for other in filter(os.environ.get, (SERVERS, CONFIG) if os.environ.get(PROFILE) else ()):
        return f"{PROFILE} and {other} are both set: unset one"
    return None


def resolve() -> tuple[str, dict[str, str]]:
    """The servers and the client properties that the variables choose. Raises ConfigurationError, OSError."""
    from raftkafka.model.errors import ConfigurationError

    if (why := conflict()) is not None:
        raise ConfigurationError(why)
    if name := os.environ.get(PROFILE):
        from raftkafka.operations import profiles

        try:
            return profiles.load(name).resolve()
        except ConfigurationError as error:
            raise ConfigurationError(f"{PROFILE}: {error}") from None
    servers, path = os.environ.get("RK_BOOTSTRAP_SERVER"), os.environ.get("RK_COMMAND_CONFIG")
    return with_file(servers or None, path) if path else (servers or DEFAULT_BOOTSTRAP, {})


def with_file(servers: str | None, path: str) -> tuple[str, dict[str, str]]:
    """Unless `servers` are given, the properties file may supply them. Raises ConfigurationError, OSError."""
    from raftkafka.operations.client_properties.files import read_file
    from raftkafka.operations.client_properties.security import client_properties

    properties = read_file(path)
    if servers is None:
        servers = client_properties(properties).take("bootstrap.servers") or DEFAULT_BOOTSTRAP
    return servers, properties
