"""Decisions and answers about users: AlterUserScramCredentials and DescribeUserScramCredentials (KIP-554).

Pure. All changes of one user are made, or none. Codes and messages are Kafka's.
"""

from __future__ import annotations

from collections import Counter

from raftkafka.metadata.commands import SetScramCredential
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.metadata.rights import CREDENTIALS_MAX, NAME_CHARS_MAX
from raftkafka.metadata.user_names import has_password, why_misleading
from raftkafka.model.api import scram as api
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import ITERATIONS_MAX, ITERATIONS_MIN, CredentialKey, ScramCredential, ScramMechanism
from raftkafka.model.slices import sliced


def decide_alter_users(image: Image, request: api.AlterUserScramCredentials) -> Decision:
    changes: list[api.ScramDeletion | api.ScramUpsertion] = [*request.deletions, *request.upsertions]
    named = Counter((each.name, each.mechanism) for each in sliced(changes))
    refused: dict[str, ApiError] = {}
    for each in sliced(changes):
        try:
            if named[each.name, each.mechanism] > 1:
                raise ApiError(
                    ErrorCode.DUPLICATE_RESOURCE, "A user credential cannot be altered twice in the same request"
                )
            _check(image, each)
        except ApiError as error:
            refused.setdefault(each.name, error)
    commands = [
        SetScramCredential(user=each.name, mechanism=each.mechanism, credential=_credential(each))
        for each in sliced(changes)
        if each.name not in refused
    ]
    results = []
    for name in sliced(dict.fromkeys([each.name for each in changes])):
        why = refused.get(name)
        results.append(
            api.AlteredUser(user=name)
            if why is None
            else api.AlteredUser(user=name, error_code=why.code, error_message=why.message)
        )
    return Decision(
        commands=tuple(commands), respond=lambda _: api.AlterUserScramCredentialsResponse(results=tuple(results))
    )


def _check(image: Image, change: api.ScramDeletion | api.ScramUpsertion) -> None:
    """Raises ApiError."""
    if not change.name:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Username must not be empty")
    if len(change.name) > NAME_CHARS_MAX:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, f"Username has more than {NAME_CHARS_MAX} characters")
    if change.mechanism not in tuple(ScramMechanism):
        raise ApiError(ErrorCode.UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism")
    known = CredentialKey(change.name, change.mechanism) in image.credentials
    if isinstance(change, api.ScramDeletion):
        if not known:
            raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, "Attempt to delete a user credential that does not exist")
        return
    if not has_password(image, change.name) and (why := why_misleading(change.name)):
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, why)
    if change.iterations < ITERATIONS_MIN:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too few iterations")
    if change.iterations > ITERATIONS_MAX:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too many iterations")
    if not change.salt or not change.salted_password or len(change.salt) + len(change.salted_password) > 1_024:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Salt and salted password are empty, or too long")
    if not known and len(image.credentials) >= CREDENTIALS_MAX:
        raise ApiError(ErrorCode.POLICY_VIOLATION, f"There are {CREDENTIALS_MAX} credentials already")


def _credential(change: api.ScramDeletion | api.ScramUpsertion) -> ScramCredential | None:
    if isinstance(change, api.ScramDeletion):
        return None
    return ScramCredential.of(
        ScramMechanism(change.mechanism),
        salted_password=change.salted_password,
        salt=change.salt,
        iterations=change.iterations,
    )


def describe_users(image: Image, request: api.DescribeUserScramCredentials) -> api.DescribeUserScramCredentialsResponse:
    # An empty list asks for all, too.
    wanted = Counter(request.users or sorted({key.user for key in sliced(image.credentials)}))
    return api.DescribeUserScramCredentialsResponse(
        results=tuple([_described(image, name, twice=count > 1) for name, count in sliced(wanted.items())])
    )


def _described(image: Image, name: str, *, twice: bool) -> api.DescribedUser:
    known = [
        api.ScramCredentialInfo(mechanism=mechanism.value, iterations=each.iterations)
        for mechanism in ScramMechanism
        if (each := image.credentials.get(CredentialKey(name, mechanism))) is not None
    ]
    if twice:
        text = f"Cannot describe SCRAM credentials for the same user twice in a single request: {name}"
        return api.DescribedUser(user=name, error_code=ErrorCode.DUPLICATE_RESOURCE, error_message=text)
    if not known:
        text = f"Attempt to describe a user credential that does not exist: {name}"
        return api.DescribedUser(user=name, error_code=ErrorCode.RESOURCE_NOT_FOUND, error_message=text)
    return api.DescribedUser(user=name, credential_infos=tuple(known))
