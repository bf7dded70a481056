#!lua flags=allow-oom
-- Delete rows of a timetable and store others in their room, so that no other writer can take it.
-- KEYS: meta, times, values
-- ARGV: lease, number of keys to delete, those keys, then the time, key and value of each new row
-- Returns OK, or CONFLICT without a change if a key has no row, because a job has packed it
if lost(now()) then return {'LOST'} end
local last = 2 + ARGV[2]
for i = 3, last do
  if redis.call('HEXISTS', KEYS[3], ARGV[i]) == 0 then return {'CONFLICT'} end
end
strike_rows(3, last)
put_rows(last + 1)
return {'OK'}
