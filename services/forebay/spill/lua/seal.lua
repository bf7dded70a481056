#!lua flags=allow-oom
-- Prepare a compaction: close the open segments, and delete what killed jobs have left.
-- No lease is needed: the next append opens a new segment.
-- KEYS: meta, abandoned staging streams...
if redis.call('HDEL', meta, 'open:B', 'open:D') > 0 then changed() end
for i = 2, #KEYS do
  redis.call('UNLINK', KEYS[i])
  redis.call('HDEL', meta, 'staged:' .. KEYS[i])
end
return {'OK'}
