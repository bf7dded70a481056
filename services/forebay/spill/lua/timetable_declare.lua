#!lua flags=allow-oom
-- Record that the holder of this lease can read blocks of batches, and the name by which users know the timetable.
-- KEYS: meta, times, values
-- ARGV: lease, name, number of rows that its blocks have saved
if lost(now()) then return {'LOST'} end
redis.call('HSET', meta, 'reader', redis.call('HGET', meta, 'lease'), 'name', ARGV[2], 'packed:folded', ARGV[3])
return {'OK'}
