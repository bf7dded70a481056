#!lua flags=allow-oom
-- Delete rows of a timetable. Safe to retry.
-- KEYS: meta, times, values
-- ARGV: lease, keys...
-- Returns OK, the keys that had no row
if lost(now()) then return {'LOST'} end
local has_blocks = tonumber(redis.call('HGET', meta, 'packed:folded') or 0) > 0
local absent = {}
for i = 2, #ARGV do
  if redis.call('ZREM', KEYS[2], ARGV[i]) == 0 then
    absent[#absent + 1] = ARGV[i]
  elseif has_blocks then
    local batches = string.match(ARGV[i], ':packed:(%d+)')
    if batches then redis.call('HINCRBY', meta, 'packed:folded', 1 - batches) end
  end
  redis.call('HDEL', KEYS[3], ARGV[i])
end
redis.call('HINCRBY', meta, 'rows', #absent - (#ARGV - 1))
return {'OK', absent}
