#!lua flags=allow-oom
-- Delete dead letters. Missing ones are skipped.
-- KEYS: meta, X
-- ARGV: lease, IDs...
-- Returns OK, entries deleted, their bytes
if lost(now()) then return {'LOST'} end
local entries, bytes = 0, 0
for i = 2, #ARGV do
  local found = redis.call('XRANGE', KEYS[2], ARGV[i], ARGV[i])[1]
  if found then
    redis.call('XDEL', KEYS[2], ARGV[i])
    entries = entries + 1
    bytes = bytes + #found[2][2]
  end
end
count('X', 0 - entries, 0 - bytes)
return {'OK', entries, bytes}
