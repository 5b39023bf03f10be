"""Record batch v2 - header, CRC32C, building and iterating. Pure.

The encoder writes a record's length after its body, so no second function has to measure the record. The client's
decoder (`walk`) creates objects as it reads. The broker's (`outline`) creates none.
"""
