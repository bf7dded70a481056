"""The tools behind `make test-changed` and `make mutate`. Both use a map of the code that each test runs."""
