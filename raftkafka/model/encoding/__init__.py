"""How values become bytes: CBOR with limits, the form of a value class in it, and Kafka's primitive types."""
