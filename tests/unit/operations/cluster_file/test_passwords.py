"""Which existing users get their password again: those for which it is not known to match."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.client.admin.file_admin import FileAdministration
from raftkafka.handlers.apis.users import checked
from raftkafka.metadata.image import Image
from raftkafka.model.api.scram import CheckedPassword, CheckPasswordsResponse, PasswordProof
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import CredentialKey, ScramCredential, ScramMechanism
from raftkafka.operations.cluster_file.contents import User
from raftkafka.operations.cluster_file.passwords import Passwords, outdated
from raftkafka.security.scram import salted_password

FROM_VARIABLE = {"u": User(mechanisms={}, password_env="P")}


def image_with(*passwords):
    """The user `u` has one password for each mechanism. None stands for no credential."""
    credentials = {
        CredentialKey("u", mechanism): ScramCredential.of(
            mechanism, salted_password=salted_password(mechanism, password, b"salt", 2), salt=b"salt", iterations=2
        )
        for mechanism, password in zip(ScramMechanism, passwords, strict=True)
        if password is not None
    }
    return replace(Image.empty(), credentials=credentials)


class Broker(FileAdministration):
    _router = None

    def __init__(self, *passwords):
        self.image = image_with(*passwords)

    async def _read(self, request):
        return CheckPasswordsResponse(results=tuple([checked(self.image, each) for each in request.proofs]))


def sources(tmp_path, **variables):
    return Passwords(base=tmp_path, directory=tmp_path, environment=variables)


@pytest.mark.parametrize("only_compares", [False, True])
@pytest.mark.parametrize(
    ("stored", "differs"),
    [
        (("new", "new"), False),
        ((None, "new"), False),
        (("old", "old"), True),
        (("old", "new"), True),
        (("new", "old"), True),
        (("old", None), True),
    ],
)
@pytest.mark.parametrize("source", [{"password_env": "P"}, {"password_file": "u"}, {}])
async def test_a_password_must_match_for_every_mechanism(tmp_path, source, stored, differs, only_compares):
    (tmp_path / "u").write_text("new\n")
    users = {"u": User(mechanisms={}, **source)}
    found = await outdated(Broker(*stored), users, sources(tmp_path, P="new"), only_compares=only_compares)
    assert found == ({"u"} if differs else set())


@pytest.mark.parametrize("source", [{"password_env": "UNSET"}, {"password_file": "missing"}, {}])
async def test_a_source_that_cannot_be_read_is_never_taken_for_a_match(tmp_path, capsys, source):
    (tmp_path / "u").symlink_to("missing")
    asked = Broker("old", "old"), {"u": User(mechanisms={}, **source)}, sources(tmp_path)
    assert await outdated(*asked, only_compares=False) == {"u"}
    assert await outdated(*asked, only_compares=True) == set()
    assert "the password of user u is not compared" in capsys.readouterr().err


async def test_a_user_without_a_source_keeps_its_password(tmp_path, capsys):
    users = {"u": User(mechanisms={})}
    assert not await outdated(Broker("old", "old"), users, sources(tmp_path), only_compares=False)
    assert "--password-dir has no file for 1 existing user, such as u" in capsys.readouterr().err


@pytest.mark.parametrize("code", [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.UNSUPPORTED_VERSION])
async def test_a_password_that_cannot_be_compared_is_set(tmp_path, capsys, code):
    async def refuse(passwords):
        raise ApiError(code)

    asked = SimpleNamespace(differing_passwords=refuse), FROM_VARIABLE, sources(tmp_path, P="new")
    assert await outdated(*asked, only_compares=False) == {"u"}
    assert await outdated(*asked, only_compares=True) == set()
    said = capsys.readouterr().err
    assert (said.count("1 password cannot be compared"), said.count("keeps its password")) == (2, 1)


def test_a_source_is_read_once(tmp_path):
    (tmp_path / "u").write_text("first")
    passwords = sources(tmp_path)
    assert passwords.of("u", User(mechanisms={})) == "first"
    (tmp_path / "u").unlink()
    assert (passwords.of("u", User(mechanisms={})), "first" in repr(passwords)) == ("first", False)


def test_the_broker_tells_only_the_salt_and_the_verdict():
    image = image_with("old", None)
    assert checked(image, PasswordProof(name="u", mechanism=1)) == CheckedPassword(salt=b"salt", iterations=2)
    for name, mechanism in (("u", 2), ("u", 9), ("v", 1)):
        assert checked(image, PasswordProof(name=name, mechanism=mechanism)) == CheckedPassword()
