"""The operating system's files, their descriptors, and the threads that read and sync them."""
