"""Nodes on this machine: their files, processes and supervisor, for `rk up`, `rk demo` and `testing`."""
