"""The entry point of the container image, and the tools that exist only in the image (docs/operations/containers.md)."""
