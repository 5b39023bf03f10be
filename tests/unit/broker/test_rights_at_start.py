"""A node that has just started has no ACLs yet: clients wait, and are neither refused nor admitted."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.handlers.authorization.authorizer import Latched
from raftkafka.handlers.authorization.dispatch import METADATA_WAIT_S, AuthorizedDispatch
from raftkafka.model.api.cluster import ApiVersions, ApiVersionsResponse, DescribeQuorum
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode

CLIENT = RequestContext(listener="SSL", client_address="10.0.0.1:1", principal="ann", client_host="10.0.0.1")


class World:
    """`current` means that the metadata is loaded, including the ACLs of `ann`."""

    def __init__(self) -> None:
        self.current = False
        authorizer = SimpleNamespace(
            allows=lambda *asked: self.current,
            refused=lambda *asked, **named: None,
            is_super_user=lambda context: context.principal == "root",
        )
        self.dispatch = AuthorizedDispatch(
            lambda context, request: ApiVersionsResponse(api_keys=()),
            routes={},
            authorizer=authorizer,
            store=SimpleNamespace(image=None),
            is_current=Latched(lambda: self.current),
        )


async def test_a_request_waits_for_the_rights() -> None:
    world = World()
    answer = asyncio.ensure_future(world.dispatch(CLIENT, DescribeQuorum()))
    await asyncio.sleep(1)
    assert not answer.done()
    world.current = True
    assert isinstance(await answer, ApiVersionsResponse)


async def test_not_for_ever() -> None:
    began = asyncio.get_running_loop().time()
    with pytest.raises(ApiError) as refused:
        await World().dispatch(CLIENT, DescribeQuorum())
    assert refused.value.code is ErrorCode.COORDINATOR_NOT_AVAILABLE
    assert METADATA_WAIT_S <= asyncio.get_running_loop().time() - began < METADATA_WAIT_S + 1


async def test_what_needs_no_right_does_not_wait() -> None:
    assert isinstance(World().dispatch(CLIENT, ApiVersions()), ApiVersionsResponse)


async def test_super_users_do_not_wait() -> None:
    root = RequestContext(listener="SSL", client_address="10.0.0.1:1", principal="root", client_host="10.0.0.1")
    with pytest.raises(ApiError) as refused:  # this world's ACLs arrive later
        World().dispatch(root, DescribeQuorum())
    assert refused.value.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED
