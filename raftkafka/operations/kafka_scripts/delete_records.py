"""`kafka-delete-records.sh`: delete the records below an offset.

As in Kafka, refused partitions are listed with the others. The exit code is then 1, while Kafka's is 0.
"""

from __future__ import annotations

import sys
from typing import Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed

TOOL: Final = tool(
    "kafka-delete-records.sh",
    "Deletes each partition's records below an offset.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    Option(
        "offset-json-file",
        'The offsets (required): {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 500}]}',
        "path",
    ),
)


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError
    from raftkafka.operations.kafka_scripts.admin import admin_of
    from raftkafka.operations.text_formats import json_file
    from raftkafka.operations.text_formats.reassignments import parse_offsets

    parsed.check_required("bootstrap-server", "offset-json-file")
    offsets = json_file.read(parsed.needed("offset-json-file"), parse_offsets)

    async def delete() -> int:
        failed = 0
        async with admin_of(parsed) as admin:
            sys.stdout.write("Executing records delete operation\nRecords delete operation completed:\n")
            for partition, offset in offsets.items():
                # One call per partition: a combined call would raise at the first refusal.
                try:
                    [low_watermark] = (await admin.delete_records({partition: offset})).values()
                except ApiError as error:
                    failed = 1
                    sys.stdout.write(f"partition: {partition}\terror: {error}\n")
                else:
                    sys.stdout.write(f"partition: {partition}\tlow_watermark: {low_watermark}\n")
        return failed

    return run_async(delete())
