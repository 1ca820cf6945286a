"""Keeps the abbreviations of options working that a newer option would make ambiguous."""

from __future__ import annotations

from argparse import ArgumentParser


def keep_abbreviations(parser: ArgumentParser, option: str, *abbreviations: str) -> None:
    """Accept the abbreviations for an option of the parser. Help and completion do not show them."""
    actions = parser._option_string_actions  # argparse has no hidden names for an option
    actions.update(dict.fromkeys(abbreviations, actions[option]))
