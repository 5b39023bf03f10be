"""The write journal, through which one sync makes the small appends of all logs in a directory durable.

See docs/design/storage.md.
"""
