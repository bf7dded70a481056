-- Shared helpers, inserted between a script's first line and its body.
local meta = KEYS[1]

-- Return Redis' time in milliseconds, so that leases and ages never depend on a client's clock.
local function now()
  local time = redis.call('TIME')
  return time[1] * 1000 + math.floor(time[2] / 1000)
end

-- Whether the lease has another holder or has expired, or Redis lacks writes that it acknowledged (a rollback).
-- ARGV[1] is the lease and the number of acknowledged writes.
local function invalid(time)
  local lease, writes = string.match(ARGV[1], '^(.*) (%d+)$')
  local held = redis.call('HMGET', meta, 'lease', 'expires', 'writes')
  return held[1] ~= lease or tonumber(held[2] or 0) <= time or tonumber(held[3] or 0) < tonumber(writes)
end

-- The same check for a script that writes; counts the write if the lease is valid.
local function lost(time)
  if invalid(time) then return true end
  redis.call('HINCRBY', meta, 'writes', 1)
  return false
end

-- Increment the generation of the segment list, so that a caller with an older list is detected.
local function changed()
  redis.call('HINCRBY', meta, 'generation', 1)
end

local function count(segment, entries, bytes)
  redis.call('HINCRBY', meta, segment .. ':entries', entries)
  redis.call('HINCRBY', meta, segment .. ':bytes', bytes)
end

local function forget(segment)
  redis.call('HDEL', meta, segment .. ':opened', segment .. ':entries', segment .. ':bytes', segment .. ':blocks',
    segment .. ':stored', segment .. ':removed', segment .. ':incompressible')
end

-- Return the time at which a segment was opened, without the prefix that marks a packed one.
local function opened(segment)
  return string.match(redis.call('HGET', meta, segment .. ':opened') or '', '%d+$')
end

-- Return the latest lease, which may have expired, if its holder has declared that it can read packed streams.
local function reader()
  local held = redis.call('HMGET', meta, 'lease', 'reader')
  return held[1] == held[2] and held[1]
end

local function is_packed(segment)
  return redis.call('HGET', meta, segment .. ':blocks') ~= false
end

-- Return the number of a segment's blocks, and their bytes.
local function packed_size(segment)
  local size = redis.call('HMGET', meta, segment .. ':blocks', segment .. ':stored')
  return tonumber(size[1] or 0), tonumber(size[2] or 0)
end

local function delete_blocks(stream, segment, first, last)
  for _, block in ipairs(redis.call('XRANGE', stream, first, last)) do
    redis.call('XDEL', stream, block[1])
    redis.call('HINCRBY', meta, segment .. ':blocks', -1)
    redis.call('HINCRBY', meta, segment .. ':stored', 0 - #block[2][2])
  end
end

-- A removal takes entries out of a packed segment, whose blocks Lua cannot read. It has the segment's count of entries
-- `before`, the `entries` and `bytes` to subtract, and the new text of the `removed` positions.
local function can_remove(segment, removal)
  return redis.call('HGET', meta, segment .. ':entries') == removal.before
end

local function remove(segment, removal)
  count(segment, 0 - removal.entries, 0 - removal.bytes)
  redis.call('HSET', meta, segment .. ':removed', removal.removed)
end

-- Whether all entries have left a packed segment, although it may still have blocks.
local function is_used_up(segment)
  return is_packed(segment) and tonumber(redis.call('HGET', meta, segment .. ':entries')) <= 0
end

-- Forget an empty segment. Entries still counted were deleted from outside: record that for the next verification.
local function retire(segment)
  local left = tonumber(redis.call('HGET', meta, segment .. ':entries') or 0)
  if left ~= 0 then redis.call('HINCRBY', meta, 'missing', math.max(left, 0)) end
  forget(segment)
end

-- Trim exactly, so that the length of R can be compared with its count.
local function trim(stream, checkpoint)
  redis.call('XTRIM', stream, 'MINID', checkpoint)
  redis.call('XDEL', stream, checkpoint)
end

local function head(list)
  return list and string.match(list, '^%d+')
end

-- Remove the oldest segment, which may be the open one, from the list of its kind.
local function unlist(kind, segment, list)
  local rest = string.match(list, '^%d+ (.+)$')
  if rest then redis.call('HSET', meta, kind, rest) else redis.call('HDEL', meta, kind) end
  if redis.call('HGET', meta, 'open:' .. kind) == segment then redis.call('HDEL', meta, 'open:' .. kind) end
  changed()
end

-- Delete the oldest segment of a kind, which has no entries left.
local function delete_oldest(stream, kind, segment)
  redis.call('UNLINK', stream)
  unlist(kind, segment, redis.call('HGET', meta, kind))
  retire(segment)
end

local function full(segment, rotate_bytes, rotate_age, time)
  local state = redis.call('HMGET', meta, segment .. ':bytes', segment .. ':opened')
  return tonumber(state[1] or 0) >= rotate_bytes and time - tonumber(state[2]) >= rotate_age
end

local function open(kind, segment, list, time)
  redis.call('HSET', meta, 'open:' .. kind, segment, 'last', segment, segment .. ':opened', time,
    kind, list and list .. ' ' .. segment or segment)
  changed()
end

-- Return the segment and stream to append to, or nothing if the caller's view is stale. `current` is the segment that
-- the caller believes is open (stream KEYS[2]), and `fresh` the ID of the next one (stream KEYS[3]).
local function writable(kind, current, fresh, rotate_bytes, rotate_age, time)
  if kind == 'X' then return 'X', KEYS[2] end
  local state = redis.call('HMGET', meta, 'open:' .. kind, 'last', kind)
  local segment = state[1]
  if segment and segment ~= current and segment ~= fresh then return end
  if segment and not full(segment, rotate_bytes, rotate_age, time) then
    return segment, segment == current and KEYS[2] or KEYS[3]
  end
  if tonumber(state[2] or 0) + 1 ~= tonumber(fresh) then return end
  open(kind, fresh, state[3], time)
  return fresh, KEYS[3]
end

-- Delete the resend stream (R) once nothing is left after its checkpoint.
local function finish(stream, segment)
  local checkpoint = redis.call('HGET', meta, 'checkpoint')
  local start = checkpoint and '(' .. checkpoint or '-'
  if not is_used_up(segment) and #redis.call('XRANGE', stream, start, '+', 'COUNT', 1) > 0 then return false end
  redis.call('UNLINK', stream)
  redis.call('HDEL', meta, 'R', 'R:kind', 'checkpoint')
  retire(segment)
  changed()
  return true
end
