"""Features that use the whole broker: links, backups, tiered storage, the schema registry and the ZooKeeper port's tree.

Backups and tiered storage share `object_store`. `registry` is the REST API of the schema registry, and `schema_log` the
part of it that every node has. Nothing below this package knows a service: `node` connects them.
"""
