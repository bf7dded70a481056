#!lua flags=allow-oom
-- Write a marker for the WAITAOF that follows on this connection. Once it is on disk, so are all earlier writes.
-- KEYS: an owner's marker, which expires
redis.call('SET', KEYS[1], '', 'PX', 60000)
return {'OK'}
