"""Layer 3: request handling in a broker. Asynchronous, with no sockets and no wire formats."""
