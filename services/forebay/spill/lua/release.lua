#!lua flags=allow-oom
-- Release a lease.
-- KEYS: meta
-- ARGV: lease
if lost(now()) then return {'LOST'} end
redis.call('HDEL', meta, 'lease', 'expires')
return {'OK'}
