"""Creates every TLS context with which raftkafka connects to a server, so that all of them trust by one rule."""

from __future__ import annotations

import ssl


def new_client_context() -> ssl.SSLContext:
    """A context that checks the server's certificate and name, and trusts nothing yet.

    Unlike Python's default context, it accepts certificates that lack extensions which RFC 5280 demands. Many private
    CAs omit these, and Java and curl accept them too.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    accept_any_anchor(context)
    return context


def accept_any_anchor(context: ssl.SSLContext) -> None:
    """As in Java, a chain may end at any trusted certificate: a root, an issuing CA, or the peer's own."""
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
