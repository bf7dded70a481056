"""Handles published messages: routes them, drops duplicates, applies queue limits and sends confirms."""
