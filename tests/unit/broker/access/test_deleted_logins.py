"""Which logins end with the deletion of a stored user."""

from dataclasses import replace

import pytest

from raftkafka.broker.access.logins import ClientLogins
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.rights import CredentialKey, ScramCredential, ScramMechanism
from raftkafka.settings.sasl import SaslSettings


@pytest.mark.parametrize(
    ("user", "mechanism", "is_deleted"),
    [
        ("gone", "SCRAM-SHA-512", True),
        ("gone", "PLAIN", True),
        ("gone", "OAUTHBEARER", False),
        ("stored", "SCRAM-SHA-512", False),
        ("stored", "PLAIN", False),
        ("listed", "SCRAM-SHA-512", True),
        ("listed", "PLAIN", False),
    ],
)
async def test_a_login_by_password_needs_a_password(user, mechanism, is_deleted):
    store, kind = MetadataStore(), ScramMechanism.SHA_256
    credential = ScramCredential.of(kind, salted_password=bytes(32), salt=b"salt", iterations=4096)
    store.image = replace(store.image, credentials={CredentialKey("stored", kind): credential})
    logins = ClientLogins(SaslSettings(plain_users=(("listed", "right"),)), store=store, cover=lambda: b"cover")
    assert logins.is_deleted(user, mechanism) is is_deleted
