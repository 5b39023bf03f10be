"""Opens the topics of a link for writes."""
