#!lua flags=allow-oom
-- Return the commands of timetable_pack.lua that the user may not run. Redis would not undo a script that stops midway.
-- KEYS: times
local denied = {}
for _, command in ipairs({'zrange', 'zadd', 'zrem', 'hset', 'hdel', 'hincrby'}) do
  if not redis.acl_check_cmd(command, KEYS[1], '0', '0') then denied[#denied + 1] = command end
end
return denied
