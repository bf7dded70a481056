#!lua flags=allow-oom
-- Atomically replace consecutive batches with a block. No lease is needed, but the reader's must still be the latest.
-- KEYS: meta, times, values
-- ARGV: reader, the block's time, key, value and memory, the memory of the batches, their keys...
-- Returns OK; LOST; or CONFLICT if the holder has deleted one of the batches
local time, block, batches = ARGV[2], ARGV[3], {unpack(ARGV, 7)}
if reader() ~= ARGV[1] then return {'LOST'} end
local first = string.match(batches[1], '^%d+')
local present = redis.call('ZRANGE', KEYS[2], first, time, 'BYSCORE', 'LIMIT', 0, #batches + 1)
if present[1] == block then return {'OK'} end -- This is a retry after a lost reply.
if table.concat(present, ' ') ~= table.concat(batches, ' ') then return {'CONFLICT'} end
redis.call('ZADD', KEYS[2], time, block)
redis.call('HSET', KEYS[3], block, ARGV[4])
redis.call('ZREM', KEYS[2], unpack(batches))
redis.call('HDEL', KEYS[3], unpack(batches))
redis.call('HINCRBY', meta, 'rows', 1 - #batches)
redis.call('HINCRBY', meta, 'packed:folded', #batches - 1)
redis.call('HINCRBY', meta, 'packed:added', ARGV[5])
redis.call('HINCRBY', meta, 'packed:replaced', ARGV[6])
return {'OK'}
