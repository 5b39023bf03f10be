"""Threads that work for an event loop, and the sending of responses in them."""
