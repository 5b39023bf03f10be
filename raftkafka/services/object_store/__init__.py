"""The node's use of its object store, which tiering and the backup share: objects, ownership, garbage collection."""
