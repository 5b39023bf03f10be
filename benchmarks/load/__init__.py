"""A load generator that is so cheap that the broker is the bottleneck.

Python creates the topic and encodes one request for each connection (`script.py`). A C program then sends that request
again and again, changes only the fields that differ, and checks every response (`load.h`).
"""
