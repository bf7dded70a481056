#!lua flags=allow-oom
-- Delete rows of a timetable. Safe to retry.
-- KEYS: meta, times, values
-- ARGV: lease, keys...
if lost(now()) then return {'LOST'} end
local removed = 0
for i = 2, #ARGV do
  removed = removed + redis.call('ZREM', KEYS[2], ARGV[i])
  redis.call('HDEL', KEYS[3], ARGV[i])
end
redis.call('HINCRBY', meta, 'rows', 0 - removed)
return {'OK'}
