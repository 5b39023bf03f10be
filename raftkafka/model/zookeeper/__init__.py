"""The values of ZooKeeper's protocol, shared by the tree, the broker and the wire."""
