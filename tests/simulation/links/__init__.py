"""The scenario `links`: two clusters, and a link that makes the target follow the source."""
