# repair_aof SERVER DIRECTORY: make a damaged append-only file loadable, after copying it.
# Prints what it did. Fails, and changes nothing, if the server has any other reason not to start.

# Only the server knows what it can load: valkey-check-aof accepts unknown commands, for example.
is_damaged() {
  : >"$work/log"
  "$server" --dir "$data" --port 0 --unixsocket "$work/socket" --save '' \
    --appendonly yes --aof-load-truncated no >>"$work/log" 2>&1 &
  trial=$!
  while kill -0 "$trial" 2>/dev/null && ! grep -qi 'ready to accept' "$work/log"; do sleep 0.1; done
  kill -KILL "$trial" 2>/dev/null
  wait "$trial" 2>/dev/null
  ! grep -qiE 'ready to accept|handle RDB format version|permission denied|out of memory' "$work/log" &&
    grep -qiE -e 'bad file format|unexpected end of file|unknown command|wrong number of arg|AOF manifest file error' \
      -e 'error reading the RDB|error in RDB reading|AOF file .*no such file|is not the last file' "$work/log"
}

repair_aof() (
  server=$1 data=$2 aof=$2/appendonlydir
  [ -d "$aof" ] && work=$(mktemp -d) || exit 1
  trap 'rm -rf "$work"' EXIT
  is_damaged || exit 1
  kept=$(mktemp -d "$aof.damaged-$(date -u +%Y%m%dT%H%M%SZ)-XXXXXX") || exit 1
  if ! { cp -R "$aof/." "$kept" && sync "$kept"/* "$kept" "$data"; }; then
    rm -rf "$kept"
    echo "ERROR: the append-only file is damaged and cannot be copied: free disk space, or move $aof away"
    exit 1
  fi
  # The server acts as the checker under this name, so the image needs no second program.
  ln -s "$(command -v "$server")" "$work/valkey-check-aof"
  last=$(grep ' type i' "$aof/appendonly.aof.manifest" | tail -n 1 | cut -d ' ' -f 2)
  echo y | "$work/valkey-check-aof" --fix "$aof/${last##*/}" >/dev/null 2>&1
  outcome='was truncated at the damage'
  if is_damaged; then
    rm -r "$aof" || exit 1
    outcome='was set aside, so Valkey starts empty'
  fi
  echo "WARNING: the append-only file was damaged and $outcome; the original is in $kept"
)
