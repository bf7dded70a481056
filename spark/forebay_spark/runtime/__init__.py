"""Infrastructure shared by all jobs: the Spark session, arguments, progress and the result line."""
