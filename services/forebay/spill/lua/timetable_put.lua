#!lua
-- Insert or replace rows of a timetable. Safe to retry.
-- There is no allow-oom flag, so a full Redis rejects the script before it writes anything.
-- KEYS: meta, times, values
-- ARGV: lease, then the time, key and value of each row
if lost(now()) then return {'LOST'} end
put_rows(2)
return {'OK'}
