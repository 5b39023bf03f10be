r"""Avro, Protobuf and JSON Schema, and the decoder of records. The formats' libraries run in child processes.

The libraries leave some work to us:

- Avro. Apache's `avro` validates and compares. We resolve names across references and make the stored text, because
  Avro's canonical form drops defaults.
- JSON Schema. `jsonschema` and `referencing` validate and resolve `$ref`. We check numbers and patterns, because
  `jsonschema` computes with doubles and lacks Java's `\p{L}`. We also compare schemas, because Confluent's rules differ
  from the subset test of `jsonsubschema`.
- Protobuf. `protoc` from `grpcio-tools`, and `protobuf`, parse and link. Neither compares schemas or prints a
  descriptor as text.
"""
