"""Layer 2: the files that keep a log's producers and aborted transactions."""
