#!lua
-- Append entries to the open segment of a kind, rotating it first if it is full and old enough.
-- There is no allow-oom flag, so a full Redis rejects the script before it writes anything.
-- KEYS: meta, stream of the open segment, stream of the next segment
-- ARGV: lease, turn, kind, open segment, next segment, rotate bytes, rotate age (ms), entries...
-- Returns OK, segment, its opening time (ms), bytes appended
local time = now()
if lost(time) then return {'LOST'} end
-- The turn counter keeps pipelined batches in order: if one fails, the later ones do nothing.
if (redis.call('HGET', meta, 'turn') or '0') ~= ARGV[2] then return {'TURN'} end
local kind = ARGV[3]
local segment, stream = writable(kind, ARGV[4], ARGV[5], tonumber(ARGV[6]), tonumber(ARGV[7]), time)
if not segment then return {'STALE'} end
local bytes = 0
for i = 8, #ARGV do
  local entry = ARGV[i]
  bytes = bytes + #entry
  redis.call('XADD', stream, '*', 'e', entry)
end
count(segment, #ARGV - 7, bytes)
redis.call('HINCRBY', meta, 'turn', 1)
return {'OK', segment, redis.call('HGET', meta, segment .. ':opened') or '0', bytes}
