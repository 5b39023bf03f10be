"""Avro, Protobuf and JSON Schema, and the decoder of records. The formats' libraries run in child processes."""
