#!lua
-- Test whether Redis accepts writes: without the allow-oom flag, a full Redis rejects this script.
-- KEYS: any key of this server, because clusters and proxies route a script by its keys
return {'OK'}
