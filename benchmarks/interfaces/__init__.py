"""The processor time of each interface that users call, beside what they would pick instead."""
