"""The web console of every node, a JSON API under `/api/v1` and its pages. Imported on first use."""
