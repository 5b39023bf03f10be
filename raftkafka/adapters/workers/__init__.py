"""Layer 4: the compiled threads of an event loop, and their jobs on sockets."""
