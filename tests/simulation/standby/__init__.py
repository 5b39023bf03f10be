"""The scenario `standby`: two sites fail over and back while rights change, and their links stand still."""
