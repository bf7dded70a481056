#!lua flags=allow-oom
-- Return all but the first entries of the resend stream (R) to the front of the backlog, where they can be compacted.
-- KEYS: meta, R, stream of the next segment
-- ARGV: next segment, entries to leave in R
-- Returns OK, or STALE if the next segment has another ID
local fresh, keep = ARGV[1], tonumber(ARGV[2])
local segment, last, backlog, lease = unpack(redis.call('HMGET', meta, 'R', 'last', 'B', 'lease'))
if not segment then return {'OK'} end
if last + 1 ~= tonumber(fresh) then return {'STALE'} end
local state = redis.call('HMGET', meta, segment .. ':entries', segment .. ':bytes', segment .. ':opened')
local entries, bytes = tonumber(state[1]), tonumber(state[2])
-- A stream that does not match its count is left for its owner to repair.
if entries <= keep or redis.call('XLEN', KEYS[2]) ~= entries then return {'OK'} end

local first = redis.call('XRANGE', KEYS[2], '-', '+', 'COUNT', keep)
redis.call('RENAME', KEYS[2], KEYS[3])
for _, entry in ipairs(first) do
  redis.call('XADD', KEYS[2], entry[1], 'e', entry[2][2])
  bytes = bytes - #entry[2][2]
end
trim(KEYS[3], first[keep][1])
count(segment, keep - entries, 0 - bytes)
count(fresh, entries - keep, bytes)
redis.call('HSET', meta, 'last', fresh, fresh .. ':opened', state[3], 'B', backlog and fresh .. ' ' .. backlog or fresh)
changed()
-- The holder may have read further. Another number makes it load the spool again, and still keeps others out.
if lease then redis.call('HSET', meta, 'lease', (string.gsub(lease, '^%d+', '0'))) end
return {'OK'}
