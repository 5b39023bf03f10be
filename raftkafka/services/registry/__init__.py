"""The schema registry, with Confluent's REST API.

See docs/guides/schema-registry.md and docs/design/schema-registry.md.

A schema is found by its meaning. Each node parses a stored version when a search first needs it, and indexes a hash of
its meaning. After a node's start, the first search for a new spelling parses up to 1,000 versions of the subject. A
lookup that has found nothing then parses the older ones too.

Test clusters run the same code in the test's process. Tests kill nodes, and the registry's URL must outlive them.
"""
