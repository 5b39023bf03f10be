"""Users, and what they may do.

A caller needs the same rights as with any other client: the broker checks them, not this page.
"""

from __future__ import annotations

from dataclasses import asdict
from enum import Enum
from functools import partial
from operator import attrgetter
from typing import Annotated, Any, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.user_access import access_of
from raftkafka.console.api.errors import changed_meanwhile, refused_by
from raftkafka.console.api.listing import ListQuery, Total
from raftkafka.console.api.quotas import ALL_ROWS, AnyLimit, Quota, told_quota
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Says, Size
from raftkafka.console.own_broker import see
from raftkafka.model.api.scram import DescribedUser
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import (
    AclBinding,
    AclFilter,
    AclOperation,
    AclPermission,
    AclResourceType,
    PatternType,
    ScramMechanism,
)
from raftkafka.model.slices import sliced

NAME: Final = Size(1, 1_000)


@frozen
class Right:
    """One entry of an access control list."""

    principal: Annotated[str, NAME, Says("User:NAME; User:* is every user")]
    permission: Literal["ALLOW", "DENY"] = "ALLOW"
    operation: Annotated[str, NAME, Says("READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, ..., ALL")]
    resource_type: Literal["TOPIC", "GROUP", "TRANSACTIONAL_ID", "CLUSTER", "DELEGATION_TOKEN", "USER"]
    resource_name: Annotated[str, NAME, Says("* is every name; the cluster's name is kafka-cluster")]
    pattern_type: Literal["LITERAL", "PREFIXED"] = "LITERAL"
    host: Annotated[str, NAME, Says("a client address; * is every address")] = "*"


@frozen
class Rights:
    enabled: Annotated[bool, Says("false: no broker checks them, see authorizer.class.name")]
    total: Total
    rights: tuple[Right, ...]


@frozen
class RightsQuery(ListQuery):
    """The search concerns the principal, the resource's name and the host."""

    sort: Literal["principal", "permission", "operation", "resource_type", "resource_name", "host"] = "principal"
    limit: AnyLimit = ALL_ROWS


@frozen
class User:
    name: str
    mechanisms: tuple[str, ...]


@frozen
class Users:
    total: Total
    users: tuple[User, ...]


@frozen
class UsersQuery(ListQuery):
    sort: Literal["name"] = "name"
    limit: AnyLimit = ALL_ROWS


@frozen
class UserDetails:
    name: str
    mechanisms: Annotated[tuple[str, ...], Says("empty if no user of this name has a password")]
    rights: Annotated[tuple[Right, ...], Says("the entries that name the user")]
    quotas: Annotated[tuple[Quota, ...] | None, Says("null without DESCRIBE_CONFIGS on the cluster")]


@frozen
class Password:
    name: Annotated[str, NAME]
    password: Annotated[str, Size(1, 1_000)]


@frozen
class DeleteUser:
    rights: Annotated[
        tuple[Right, ...] | None,
        Says("all entries that name the user, to delete them too; 409 if they are others by now"),
    ] = None


ROUTES: Final = Routes()


@ROUTES.add("GET", "/rights", "List access control entries")
async def list_rights(call: Call[RightsQuery, None]) -> Rights:
    """Needs DESCRIBE on the cluster."""
    if not call.context.node.has_acls:
        return Rights(enabled=False, total=0, rights=())
    admin, query = await call.context.admin(), call.query
    acls = await admin.describe_acls()

    def listed() -> Rights:
        matching = [_told(it) for it in sliced(acls) if query.matches(it.principal, it.resource_name, it.host)]
        found = query.ordered(matching, attrgetter(query.sort))
        return Rights(enabled=True, total=len(found), rights=tuple(query.page(found)))

    return await in_slices(listed)


@ROUTES.add("POST", "/rights", "Add an entry that allows or denies an operation")
async def add_right(call: Call[NoQuery, Right]) -> None:
    """Needs ALTER on the cluster."""
    admin = await call.context.admin()
    acl = AclBinding(**_numbers(call.body))
    await admin.create_acls([acl])
    await see(partial(call.context.broker.has_acl, acl))


@ROUTES.add("DELETE", "/rights", "Delete exactly this entry")
async def remove_right(call: Call[NoQuery, Right]) -> None:
    """Needs ALTER on the cluster."""
    admin = await call.context.admin()
    if not await admin.delete_acls([AclFilter(**_numbers(call.body))]):
        raise refused_by(ErrorCode.RESOURCE_NOT_FOUND, "there is no such ACL")

    async def is_gone() -> bool:
        return not await call.context.broker.has_acl(AclBinding(**_numbers(call.body)))

    await see(is_gone)


@ROUTES.add("GET", "/users", "List users that have a password")
async def list_users(call: Call[UsersQuery, None]) -> Users:
    """Needs DESCRIBE on the cluster."""
    admin, query = await call.context.admin(), call.query
    users = await admin.describe_user_scram_credentials()

    def listed() -> Users:
        found = query.ordered([_user(it) for it in sliced(users) if query.matches(it.user)], attrgetter(query.sort))
        return Users(total=len(found), users=tuple(query.page(found)))

    return await in_slices(listed)


@ROUTES.add("GET", "/users/{user}", "What a user name has, with or without a password")
async def get_user(call: Call[NoQuery, None]) -> UserDetails:
    """Needs DESCRIBE on the cluster."""
    admin, name = await call.context.admin(), call.path["user"]
    (described,) = await admin.describe_user_scram_credentials([name])
    access = await access_of(admin, name)
    return await in_slices(
        lambda: UserDetails(
            name=name,
            mechanisms=_user(described).mechanisms,
            rights=tuple([_told(each) for each in sliced(access.acls or ())]),
            quotas=None if access.quotas is None else tuple([told_quota(each) for each in sliced(access.quotas)]),
        )
    )


def _user(described: DescribedUser) -> User:
    mechanisms = [ScramMechanism(each.mechanism).sasl_name for each in described.credential_infos]
    return User(name=described.user, mechanisms=tuple(mechanisms))


@ROUTES.add("POST", "/users", "Create a user or change a user's password")
async def set_password(call: Call[NoQuery, Password]) -> None:
    """Needs ALTER on the cluster."""
    admin = await call.context.admin()
    await admin.set_password(call.body.name, call.body.password)


@ROUTES.add("DELETE", "/users/{user}", "Delete a user's password")
async def delete_user(call: Call[NoQuery, DeleteUser]) -> None:
    """Needs ALTER on the cluster."""
    admin, name, shown = await call.context.admin(), call.path["user"], call.body.rights
    acls = [] if shown is None else (await access_of(admin, name)).acls or []
    if shown is not None and await in_slices(lambda: {_told(each) for each in sliced(acls)} != set(shown)):
        raise changed_meanwhile(f"the ACLs of {name!r} have changed")
    await admin.delete_user(name)
    if acls:
        try:
            await admin.delete_acls([AclFilter(**asdict(each)) for each in acls])
        except ApiError as error:
            raise refused_by(error.code, f"{name!r} is deleted, but its ACLs may be left: {error.message}") from error


def _told(acl: AclBinding) -> Right:
    names: dict[str, Any] = {
        "permission": _name(AclPermission, acl.permission_type),
        "operation": _name(AclOperation, acl.operation),
        "resource_type": _name(AclResourceType, acl.resource_type),
        "pattern_type": _name(PatternType, acl.pattern_type),
    }
    return Right(principal=acl.principal, resource_name=acl.resource_name, host=acl.host, **names)


def _name(kind: type[Enum], number: int) -> str:
    return kind(number).name


def _numbers(right: Right) -> dict[str, Any]:
    # In a filter, ANY would match the entries of every operation.
    if right.operation not in AclOperation.__members__ or right.operation == AclOperation.ANY.name:
        raise refused_by(ErrorCode.INVALID_REQUEST, f"operation: there is no {right.operation!r}")
    return {
        "resource_type": AclResourceType[right.resource_type],
        "resource_name": right.resource_name,
        "pattern_type": PatternType[right.pattern_type],
        "principal": right.principal,
        "host": right.host,
        "operation": AclOperation[right.operation],
        "permission_type": AclPermission[right.permission],
    }
