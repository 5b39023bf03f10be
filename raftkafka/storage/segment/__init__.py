"""The segments of a log and their indexes.

`Segment.opened` writes the cached tail before it returns the file, so every reader sees all records. A *sweep* closes
all tails every second, and the next append goes to the file, so a removed file is noticed. That append also keeps the
file's descriptor open until the next sync, so a write of cached bytes never needs a new one.
"""
