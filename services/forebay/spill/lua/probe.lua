#!lua
-- Test whether Redis accepts writes: without the allow-oom flag, a full Redis rejects this script.
return {'OK'}
