"""The listeners for clients, HTTP and ZooKeeper's protocol, and their connections."""
