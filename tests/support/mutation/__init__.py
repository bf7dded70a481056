"""`make mutate`: tries small mistakes, the mutants, in the changed lines, and reports which tier notices each."""
