"""Reads the properties files of Kafka's clients and of librdkafka, with their TLS settings and logins.

This is not in `raftkafka.client`, because it reads the environment through the adapters and prints warnings as the
commands do.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import options_of

if TYPE_CHECKING:
    from raftkafka.client.connection.security import SecurityOptions

__all__ = ["security_options"]


def security_options(path: str | None) -> SecurityOptions:
    """The TLS and login settings of a client properties file, as keyword arguments for any client.

    The file is read as by `rk --command-config`. Keys that do not concern security are ignored, and a security key
    without effect causes a warning on stderr. The result is empty if `path` is None.

    Raises:
        ConfigurationError: names the key and what is wrong with it.
        OSError: the file cannot be read.
    """
    return options_of(read_file(path))
