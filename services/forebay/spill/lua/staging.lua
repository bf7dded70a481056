-- Shared by the scripts that write a staging stream (KEYS[1]).

-- Make sure that the stream does not outlast a killed job. A full Redis with a volatile-* policy would evict an expiring
-- stream at once. The caller then passes meta as KEYS[2] and a deadline as ARGV[1], after which seal.lua deletes it.
local function limit_lifetime()
  if not KEYS[2] then
    redis.call('PEXPIRE', KEYS[1], ARGV[1])
  elseif redis.call('HGET', KEYS[2], 'last') then
    redis.call('HSET', KEYS[2], 'staged:' .. KEYS[1], ARGV[1])
  else
    redis.call('UNLINK', KEYS[1]) -- The owner was purged.
  end
end
