"""The codecs of all APIs: derived from the classes of their messages, or written by hand where speed or records demand it.

A codec is made when it is first used: a command that lists topics does not pay for 45 APIs.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from importlib import import_module
from typing import Final

from raftkafka.model.api import Request, name_of, requests, response_of
from raftkafka.model.encoding.shape import Shape
from raftkafka.wire.native.codec import Api, without_records

BY_HAND: Final[Mapping[str, str]] = {
    "Produce": "produce",
    "Fetch": "fetch",
    "ShareFetch": "share_fetch",
    "Metadata": "metadata",
    "DescribeConfigs": "configs",
    "ChangeZnodes": "znodes",
    "AskRegistry": "registry",
    "SyncSchemas": "registry",
}
"""Maps a request name to the module of this package with its handwritten codec: `API`, or else its own name in capitals."""


class _Apis(dict[type[Request], Api]):
    def __missing__(self, request: type[Request]) -> Api:
        module = BY_HAND.get(request.__name__)
        api: Api
        if module is None:
            api = without_records(Shape(request), Shape(response_of(request)))
        else:
            found = vars(import_module(f"raftkafka.wire.native.{module}"))
            api = found.get("API") or found[name_of(request)]
        self[request] = api
        return api


APIS: Final = _Apis()


@cache
def by_key() -> Mapping[int, Api]:
    """The APIs that a broker serves."""
    return {key: APIS[request] for key, request in requests().items()}
