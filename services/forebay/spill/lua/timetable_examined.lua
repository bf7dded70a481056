#!lua flags=allow-oom
-- Record up to which position the batches do not shrink, so that neither a threshold nor a job considers them again.
-- KEYS: meta
-- ARGV: the reader's lease, position
if reader() == ARGV[1] then redis.call('HSET', meta, 'packed:examined', ARGV[2]) end
return {'OK'}
