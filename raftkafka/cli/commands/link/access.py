"""Resolves a client's properties into the access that a link stores.

Stores, JAAS files and placeholders are read on this machine, so the result refers to no file.
"""

from __future__ import annotations

import dataclasses

from raftkafka.model.api.links import SourceAccess
from raftkafka.operations.client_properties.reading import ClientProperties
from raftkafka.operations.client_properties.security import check_untaken, take_protocol


def access_of(properties: ClientProperties) -> SourceAccess:
    """Raises ConfigurationError, which names the key, also for one that a link cannot carry."""
    protocol = take_protocol(properties)
    access = _login(properties) if protocol.has_logins else SourceAccess()
    if protocol.encrypts:
        from raftkafka.operations.client_properties.tls import source_tls_of

        access = dataclasses.replace(access, tls=source_tls_of(properties))
    check_untaken(properties, protocol)
    return access


def _login(properties: ClientProperties) -> SourceAccess:
    from raftkafka.operations.client_properties.login import credentials_of, login_module_of
    from raftkafka.settings.sasl import OAUTHBEARER

    mechanism, options = login_module_of(properties)
    if mechanism == OAUTHBEARER:
        from raftkafka.operations.client_properties.tokens import source_tokens_of

        return SourceAccess(sasl_mechanism=mechanism, tokens=source_tokens_of(properties, options))
    user, password = credentials_of(properties, options)
    return SourceAccess(sasl_mechanism=mechanism, user=user, password=password)
