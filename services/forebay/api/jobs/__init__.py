"""Describes the Spark jobs to the operator, the commands and the jobs themselves."""
