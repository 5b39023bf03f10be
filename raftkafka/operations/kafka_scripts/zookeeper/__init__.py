"""What the `--zookeeper` forms of the scripts share."""
