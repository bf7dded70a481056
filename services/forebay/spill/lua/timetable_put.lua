#!lua
-- Insert or replace rows of a timetable. Safe to retry.
-- There is no allow-oom flag, so a full Redis rejects the script before it writes anything.
-- KEYS: meta, times, values
-- ARGV: lease, then the time, key and value of each row
if lost(now()) then return {'LOST'} end
local added = 0
for i = 2, #ARGV, 3 do
  added = added + redis.call('ZADD', KEYS[2], ARGV[i], ARGV[i + 1])
  redis.call('HSET', KEYS[3], ARGV[i + 1], ARGV[i + 2])
end
redis.call('HINCRBY', meta, 'rows', added)
return {'OK'}
