"""`forebay status`."""
