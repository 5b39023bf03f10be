"""The files that keep a log's producers and aborted transactions."""
