"""DescribeConfigs (32): the response is written by hand, because thousands of topics share the same configs."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.api.configs import DescribeConfigs, DescribeConfigsResponse, DescribedConfig, DescribedResource
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.shape import Shape
from raftkafka.wire.native.codec import Buffer, without_records
from raftkafka.wire.native.shared_arrays import framed, packed_array

_CONFIG: Final = Shape(DescribedConfig)


def _pack_config(config: DescribedConfig) -> bytes:
    return cbor.encode(_CONFIG.encode(config))


def _pack_resource(resource: DescribedResource) -> bytes:
    fields = (int(resource.resource_type), resource.resource_name, int(resource.error_code), resource.error_message)
    return b"".join((b"\x85", cbor.encode(fields)[1:], *packed_array(resource.configs, _pack_config)))


def _pack_response(correlation_id: int, response: DescribeConfigsResponse) -> list[Buffer]:
    resources = packed_array(response.resources, _pack_resource)
    return framed(correlation_id, [b"\x82", *resources, cbor.encode(response.throttle_time_ms)])


API: Final = replace(
    without_records(Shape(DescribeConfigs), Shape(DescribeConfigsResponse)), pack_response=_pack_response
)
