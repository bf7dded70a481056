"""Incoming articles: parsing, routing, duplicate detection and the NNTP listener."""
