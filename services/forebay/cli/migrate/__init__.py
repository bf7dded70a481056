"""`forebay migrate`: moves the definitions and messages of another broker to a Store."""
