"""The way of a decoded request to its response, without sockets and wire formats.

`requests` dispatches it, `authorization` checks its rights, and `apis` has a handler for each API. `caller_view` and
`statistics` are what the console and the metrics see of a node.
"""
