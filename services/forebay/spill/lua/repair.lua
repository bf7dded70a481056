#!lua flags=allow-oom
-- Replace the list of segments with one that was counted from the streams.
-- KEYS: meta, R, streams that were found empty...
-- ARGV: lease, generation of the old list, JSON of the old fields, JSON of the new fields
if lost(now()) then return {'LOST'} end
if (redis.call('HGET', meta, 'generation') or '0') ~= ARGV[2] then return {'STALE'} end
for name in pairs(cjson.decode(ARGV[3])) do redis.call('HDEL', meta, name) end
local fields = cjson.decode(ARGV[4])
for name, value in pairs(fields) do redis.call('HSET', meta, name, value) end
if fields.checkpoint then trim(KEYS[2], fields.checkpoint) end
for i = 3, #KEYS do redis.call('UNLINK', KEYS[i]) end
redis.call('HDEL', meta, 'missing')
changed()
return {'OK'}
