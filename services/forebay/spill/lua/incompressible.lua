#!lua flags=allow-oom
-- Record that a closed segment does not shrink, so that neither a threshold nor a job considers it again.
-- KEYS: meta
-- ARGV: segment, the time at which it was opened
if opened(ARGV[1]) == ARGV[2] then
  redis.call('HSET', meta, ARGV[1] .. ':incompressible', 1)
  changed()
end
return {'OK'}
