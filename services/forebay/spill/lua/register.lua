#!lua flags=allow-oom
-- Add an owner to the registry. This works on a full Redis too, because the owner's data must be drained.
-- KEYS: registry
-- ARGV: owner
return redis.call('SADD', KEYS[1], ARGV[1])
