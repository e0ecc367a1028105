"""Pairs and events, which client/python.c builds."""
from __future__ import annotations

from typing import NamedTuple


class Pair(NamedTuple):
    """A key and its value."""
    key: bytes
    value: bytes
    create_revision: int
    """The revision that created the key."""
    mod_revision: int
    """The revision of its last change."""
    version: int
    """The number of puts since its creation."""
    lease: int
    """0 if it has none."""


class _EventFields(NamedTuple):
    key: bytes
    value: bytes | None
    revision: int


class Event(_EventFields):
    """A tuple (key, value, revision), in which `value` is None if the key was deleted. It has two more attributes."""
    pair: Pair | None = None
    """The new pair of a put."""
    previous: Pair | None = None
    """For a watch with previous=True, if the key existed."""
