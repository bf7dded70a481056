#!lua flags=allow-oom
-- Acquire an owner's lease if it is free, expired, already the caller's, or granted by an earlier Redis process.
-- KEYS: meta
-- ARGV: run ID, nonce, TTL (ms)
-- Returns OK, lease, all fields of meta; or HELD, ms until the lease expires
local time = now()
local run, nonce = ARGV[1], ARGV[2]
local held = redis.call('HMGET', meta, 'lease', 'expires')
if held[1] and tonumber(held[2]) > time then
  local holder, given = string.match(held[1], '^%d+:(%w+):(%w+)$')
  if given == run and holder ~= nonce then return {'HELD', held[2] - time} end
end
local lease = redis.call('HINCRBY', meta, 'leases', 1) .. ':' .. nonce .. ':' .. run
redis.call('HSET', meta, 'lease', lease, 'expires', time + ARGV[3])
return {'OK', lease, redis.call('HGETALL', meta)}
