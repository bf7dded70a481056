#!lua flags=allow-oom
-- Delete rows of a timetable. Safe to retry.
-- KEYS: meta, times, values
-- ARGV: lease, keys...
-- Returns OK, the keys that had no row
if lost(now()) then return {'LOST'} end
return {'OK', strike_rows(2, #ARGV)}
