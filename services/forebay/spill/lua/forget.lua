#!lua flags=allow-oom
-- Delete the oldest stream of dropped entries, after the service has released their resources.
-- KEYS: meta, stream
-- ARGV: lease, stream number
if lost(now()) then return {'LOST'} end
local id = ARGV[2]
local list = redis.call('HGET', meta, 'dropped')
if head(list) ~= id then return {'STALE'} end
if redis.call('XLEN', KEYS[2]) < tonumber(redis.call('HGET', meta, id .. ':entries') or 0) then
  -- No queued entry is missing, but the service has not seen all that were dropped and needs an audit.
  redis.call('HINCRBY', meta, 'missing', 0)
end
redis.call('UNLINK', KEYS[2])
redis.call('HDEL', meta, id .. ':kind', id .. ':reason', id .. ':entries')
local rest = string.match(list, '^%d+ (.+)$')
if rest then redis.call('HSET', meta, 'dropped', rest) else redis.call('HDEL', meta, 'dropped') end
return {'OK'}
