-- Announces for wrk. The first argument is a file with one request on each line: its target and its headers, separated
-- by tabs. Threads begin at random. The optional second argument is the value of the Connection header.
local requests, at = {}, 0

function init(arguments)
  local host = " HTTP/1.1\r\nHost: " .. wrk.headers["Host"] .. "\r\n"
  local ending = arguments[2] and "\r\nConnection: " .. arguments[2] .. "\r\n\r\n" or "\r\n\r\n"
  for line in io.lines(arguments[1]) do
    local target, headers = line:match("([^\t]*)\t(.*)")
    requests[#requests + 1] = "GET " .. target .. host .. headers:gsub("\t", "\r\n") .. ending
  end
  math.randomseed(1)
  at = math.random(#requests)
end

function request()
  at = at % #requests + 1
  return requests[at]
end
