"""Reads an Outfeed's outcome log into Spark, and stores it as Parquet.

The outcome log records what happened to each article for each peer, such as accepted or refused.
"""
