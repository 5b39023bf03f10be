"""Users, and what they may do.

A caller needs the same rights as with any other client: the broker checks them, not this page.
"""

from __future__ import annotations

from enum import Enum
from functools import partial
from typing import Annotated, Any, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.errors import refused_by
from raftkafka.console.api.routes import Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import Says, Size
from raftkafka.console.own_broker import see
from raftkafka.model.api.scram import DescribedUser
from raftkafka.model.errors import ErrorCode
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
    resource_type: Literal["TOPIC", "GROUP", "TRANSACTIONAL_ID", "CLUSTER"]
    resource_name: Annotated[str, NAME, Says("* is every name; the cluster's name is kafka-cluster")]
    pattern_type: Literal["LITERAL", "PREFIXED"] = "LITERAL"
    host: Annotated[str, NAME, Says("a client address; * is every address")] = "*"


@frozen
class Rights:
    enabled: Annotated[bool, Says("false: no broker checks them, see authorizer.class.name")]
    rights: tuple[Right, ...]


@frozen
class User:
    name: str
    mechanisms: tuple[str, ...]


@frozen
class Users:
    users: tuple[User, ...]


@frozen
class Password:
    name: Annotated[str, NAME]
    password: Annotated[str, Size(1, 1_000)]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/rights", "List access control entries")
async def list_rights(call: Call[NoQuery, None]) -> Rights:
    if not call.context.node.has_acls:
        return Rights(enabled=False, rights=())
    admin = await call.context.admin()
    acls = await admin.describe_acls()
    return Rights(enabled=True, rights=await in_slices(lambda: tuple([_told(each) for each in sliced(acls)])))


@ROUTES.add("POST", "/rights", "Add an entry that allows or denies an operation")
async def add_right(call: Call[NoQuery, Right]) -> None:
    admin = await call.context.admin()
    acl = AclBinding(**_numbers(call.body))
    await admin.create_acls([acl])
    await see(partial(call.context.broker.has_acl, acl))


@ROUTES.add("DELETE", "/rights", "Delete exactly this entry")
async def remove_right(call: Call[NoQuery, Right]) -> None:
    admin = await call.context.admin()
    if not await admin.delete_acls([AclFilter(**_numbers(call.body))]):
        raise refused_by(ErrorCode.RESOURCE_NOT_FOUND, "there is no such ACL")

    async def is_gone() -> bool:
        return not await call.context.broker.has_acl(AclBinding(**_numbers(call.body)))

    await see(is_gone)


@ROUTES.add("GET", "/users", "List users that have a password")
async def list_users(call: Call[NoQuery, None]) -> Users:
    admin = await call.context.admin()
    users = await admin.describe_user_scram_credentials()
    return Users(users=await in_slices(lambda: tuple([_user(each) for each in sliced(users)])))


def _user(described: DescribedUser) -> User:
    mechanisms = [ScramMechanism(each.mechanism).sasl_name for each in described.credential_infos]
    return User(name=described.user, mechanisms=tuple(mechanisms))


@ROUTES.add("POST", "/users", "Create a user or change a user's password")
async def set_password(call: Call[NoQuery, Password]) -> None:
    admin = await call.context.admin()
    await admin.set_password(call.body.name, call.body.password)


@ROUTES.add("DELETE", "/users/{user}", "Delete a user's password")
async def delete_user(call: Call[NoQuery, Nothing]) -> None:
    admin = await call.context.admin()
    await admin.delete_user(call.path["user"])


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
