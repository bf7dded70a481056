"""The feed report: aggregation with Spark, plots with Matplotlib, and an HTML page from a Jinja2 template."""
