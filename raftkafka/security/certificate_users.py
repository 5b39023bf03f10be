"""The user that a client's certificate stands for. Pure.

Invariant: every spelling of the user comes from this certificate's own subject, and from one mapping rule or DEFAULT.
"""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.model.users import user_spelled
from raftkafka.security.principals import Rule, principal_of
from raftkafka.security.x500 import spellings, subject_of


def user_of(certificate: bytes, rules: Sequence[Rule]) -> str | None:
    """The user for a certificate in DER. None if its subject is malformed or no rule matches it.

    The first rule that matches any spelling of the subject decides. A later rule must not be applied to the other
    spellings: it was written for other certificates, and would give this one their rights.
    """
    try:
        names = spellings(subject_of(certificate))
    except ValueError:
        return None
    for rule in rules:
        users = [user for name in names if (user := principal_of(name, [rule])) is not None]
        if users:
            return user_spelled([*users, *[name for name in names if principal_of(name, rules) == name]])
    return None
