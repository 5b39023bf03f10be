"""The composition root - assembly, lifecycle, entry point."""
