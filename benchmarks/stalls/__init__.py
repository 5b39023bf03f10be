"""How long each API and each background job holds the event loop of a large node."""
