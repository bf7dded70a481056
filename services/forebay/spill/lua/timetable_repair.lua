#!lua flags=allow-oom
-- Make the times, the values and the row count of a timetable agree. A value without a time is kept, with time 0.
-- KEYS: meta, times, values
-- ARGV: lease
-- Returns OK, number of rows whose value is missing
if lost(now()) then return {'LOST'} end
local rows, times = redis.call('HLEN', KEYS[3]), redis.call('ZCARD', KEYS[2])
local recorded = tonumber(redis.call('HGET', meta, 'rows') or times)
if times ~= rows or recorded ~= rows then
  for _, key in ipairs(redis.call('ZRANGE', KEYS[2], 0, -1)) do
    if redis.call('HEXISTS', KEYS[3], key) == 0 then redis.call('ZREM', KEYS[2], key) end
  end
  for _, key in ipairs(redis.call('HKEYS', KEYS[3])) do redis.call('ZADD', KEYS[2], 'NX', 0, key) end
end
redis.call('HSET', meta, 'rows', rows)
return {'OK', math.max(recorded - rows, 0)}
