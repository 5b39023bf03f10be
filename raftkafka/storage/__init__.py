"""Partition logs on a disk seen only through `ports.disk`, and the rules of their replication (`replica`)."""
