#!lua
-- Append dropped entries to a staging stream, packing many into each stream entry, and reset its expiry.
-- Retrying a batch has no effect, even after later batches.
-- KEYS: stream, and optionally meta; see staging.lua
-- ARGV: TTL (ms), expected length before the append, field name, entries per stream entry, then the data of each
-- Returns the length after this batch, or 0 if the stream has expired
local call, stream, field, lump = redis.call, KEYS[1], ARGV[3], tonumber(ARGV[4])
local before, added = call('XLEN', stream), math.ceil((#ARGV - 4) / lump)
if before >= ARGV[2] + added then return ARGV[2] + added end
if before ~= tonumber(ARGV[2]) then return 0 end
for entry = 1, added do
  local fields = {}
  for i = 5 + (entry - 1) * lump, math.min(4 + entry * lump, #ARGV) do
    fields[#fields + 1] = field
    fields[#fields + 1] = ARGV[i]
  end
  call('XADD', stream, '0-' .. before + entry, unpack(fields))
end
limit_lifetime()
return before + added
