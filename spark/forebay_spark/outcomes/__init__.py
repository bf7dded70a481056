"""The outcome log as Spark tables, and its storage as Parquet."""
