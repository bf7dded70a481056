#!lua
-- Append entries to a staging stream and reset its expiry. Retrying a batch has no effect, even after later batches.
-- KEYS: stream, and optionally meta; see staging.lua
-- ARGV: TTL (ms), expected length before the append, field name, then the ID and the data of each entry
-- Returns the length after this batch, or 0 if the stream has expired
local call, stream, field = redis.call, KEYS[1], ARGV[3]
local before, added = call('XLEN', stream), (#ARGV - 3) / 2
if before >= ARGV[2] + added then return ARGV[2] + added end
if before ~= tonumber(ARGV[2]) then return 0 end
for i = 4, #ARGV, 2 do call('XADD', stream, ARGV[i], field, ARGV[i + 1]) end
limit_lifetime()
return before + added
