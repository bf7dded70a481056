-- Helpers of the scripts that change a timetable's rows. KEYS: meta, times, values

-- Insert or replace the rows whose time, key and value are the arguments from `first` on.
local function put_rows(first)
  local added = 0
  for i = first, #ARGV, 3 do
    added = added + redis.call('ZADD', KEYS[2], ARGV[i], ARGV[i + 1])
    redis.call('HSET', KEYS[3], ARGV[i + 1], ARGV[i + 2])
  end
  redis.call('HINCRBY', meta, 'rows', added)
end

-- Delete the rows whose keys are a range of the arguments, and return the keys that had none.
local function strike_rows(first, last)
  local has_blocks = tonumber(redis.call('HGET', meta, 'packed:folded') or 0) > 0
  local absent = {}
  for i = first, last do
    if redis.call('ZREM', KEYS[2], ARGV[i]) == 0 then
      absent[#absent + 1] = ARGV[i]
    elseif has_blocks then
      local batches = string.match(ARGV[i], ':packed:(%d+)')
      if batches then redis.call('HINCRBY', meta, 'packed:folded', 1 - batches) end
    end
    redis.call('HDEL', KEYS[3], ARGV[i])
  end
  redis.call('HINCRBY', meta, 'rows', #absent - (last - first + 1))
  return absent
end
