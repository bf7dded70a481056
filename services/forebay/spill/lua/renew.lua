#!lua flags=allow-oom
-- Renew a lease.
-- KEYS: meta
-- ARGV: lease, TTL (ms)
-- Returns OK, generation of the segment list
local time = now()
if invalid(time) then return {'LOST'} end
redis.call('HSET', meta, 'expires', time + ARGV[2])
return {'OK', redis.call('HGET', meta, 'generation') or '0'}
