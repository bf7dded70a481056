#!lua flags=allow-oom
-- Record how far a job has found that packing frees no memory, so that neither a threshold nor a job considers it again.
-- KEYS: meta
-- ARGV: reader, field, value
if reader() == ARGV[1] then redis.call('HSET', meta, ARGV[2], ARGV[3]) end
return {'OK'}
