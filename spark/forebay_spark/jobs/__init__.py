"""The Spark jobs, one module each. `python -m forebay_spark --help` lists them."""
