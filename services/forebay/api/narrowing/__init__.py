"""The rule for a change that is rejected or paused: it may take access away, but grants none. No I/O.

Each function returns what both the previous and the stated form allow, or less where they cannot be compared. A second
call with the same stated form changes nothing.
"""
