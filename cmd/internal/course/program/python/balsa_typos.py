"""Finds an assignment that was meant for a field of State. Python creates a new attribute instead."""

from __future__ import annotations

from dataclasses import fields
from difflib import get_close_matches

from course import State

FIELDS = {f.name.replace("_", ""): f.name for f in fields(State)}
# A server may keep the other fields outside its State, or have a copy of them.
ONLY_IN_STATE = ("role", "current_term", "voted_for", "commit_index", "snapshot", "values", "last_applied")


def meant(name: str) -> str | None:
    """Return the field that a name resembles."""
    plain = name.lower().replace("_", "")
    similar = get_close_matches(plain, FIELDS, 1, 0.8) or [f for f in FIELDS if len(plain) > 3 and plain in f]
    return FIELDS[similar[0]] if similar else None


def find_typo(state: State, owners: list[object]) -> str:
    """Return a sentence, or "". It is no error: a correct server may have such attributes."""
    for name in vars(state):
        if name not in FIELDS.values() and (field := meant(name)):
            return f"Your code sets {name} in the state, which has no such field. Did you mean {field}?"
    for owner in owners:
        for name, value in getattr(owner, "__dict__", {}).items():
            if name in ONLY_IN_STATE and value != getattr(state, name):
                return f"Your code sets self.{name}, but the checks read {name} in the state."
    return ""
