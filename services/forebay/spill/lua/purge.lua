#!lua flags=allow-oom
-- Delete all keys of an owner.
-- KEYS: meta, all other keys
-- ARGV: lease, generation of the segment list that the keys come from
if lost(now()) then return {'LOST'} end
if (redis.call('HGET', meta, 'generation') or '0') ~= ARGV[2] then return {'STALE'} end
for _, key in ipairs(KEYS) do redis.call('UNLINK', key) end
return {'OK'}
