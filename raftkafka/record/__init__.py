"""Record batch v2 - header, CRC32C, building and iterating. Pure."""
