"""The load programs in Python."""
