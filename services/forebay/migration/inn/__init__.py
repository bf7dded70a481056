"""Converts INN's innfeed.conf and newsfeeds files into Forebay resources."""
