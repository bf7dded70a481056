# shellcheck shell=bash disable=SC2154
# Runs and measures the stages of .ci/run, which provides the directory $scratch.

# stage TITLE COMMAND...: runs a command. Stages overlap, so each line of output begins with the title.
stage() {
  local title=$1 began=$SECONDS result="" log count
  shift
  log=$(mktemp -p "$scratch")
  echo "=== $title starts after $SECONDS s"
  /usr/bin/python3 .ci/cpu_time.py "$log.cpu" "$@" 2>&1 | tee "$log" | sed -u "s/^/[$title] /" || result=" (failed)"
  count=$(sed -n 's/^Ran \(.* collected tests.*\)$/: ran \1/p' "$log" | tail -n 1)
  record_time $((SECONDS - began)) "$(cat "$log.cpu")" "$title$count$result"
  if [[ -n $result ]]; then
    # Repeated at the end, since the output of the other stages would bury them.
    { echo "[$title]"; grep -aE '^(FAILED|ERROR|SKIPPED|NOT RUN|REPEATED) ' "$log" || tail "$log"; } >> "$scratch/failures"
  fi
  [[ -z $result ]]
}

record_time() { # elapsed cpu title
  printf '%7s %7s %7s  %s\n' "$SECONDS" "$@" | tee -a "$scratch/times"
}

# Job control gives the command a process group, through which it can be stopped. A job removes its file when it has
# succeeded, because bash forgets the status of a finished job once another child gets the same process ID.
background() {
  local unfinished
  unfinished=$(mktemp -p "$scratch" job.XXXXXX)
  set -m
  { set +m; "$@"; (($?)) || rm "$unfinished"; } < /dev/null &
  set +m
}

# Waits for all background jobs. A failure is left to the summary.
wait_for_background() {
  wait
  find "$scratch" -maxdepth 1 -name 'job.*' -delete -printf 'A background job has failed\n' >> "$scratch/failures"
}

# Waits for all background jobs, but ends the run as soon as a stage has failed.
wait_until_failure() {
  while [[ -n $(jobs -rp) && ! -s $scratch/failures ]]; do sleep 1; done
  [[ -s $scratch/failures ]] || wait_for_background
  [[ ! -s $scratch/failures ]] || exit 1
}

TICKS=$(getconf CLK_TCK)

# Prints the seconds for which the cores were busy, idle, and taken by the hypervisor.
machine_seconds() {
  awk -v t="$TICKS" '$1 == "cpu" {printf "%d %d %d\n", ($2 + $3 + $4 + $7 + $8) / t, ($5 + $6) / t, $9 / t}' /proc/stat
}
read -ra machine_before < <(machine_seconds)

pod_cpu_seconds() {
  local v1=/sys/fs/cgroup/cpuacct/kubepods/cpuacct.usage v2=/sys/fs/cgroup/kubepods/cpu.stat
  if [[ -e $v1 ]]; then
    echo $(($(cat $v1) / 10**9))
  else
    awk '$1 == "usage_usec" {printf "%d\n", $2 / 1e6}' $v2
  fi
}

daemon_cpu_seconds() {
  sed 's|.*|/proc/&/stat|' "$DIR"/*.pid | xargs cat | awk -v t="$TICKS" '{sum += $14 + $15 + $16 + $17} END {printf "%d\n", sum / t}'
}

print_summary() {
  local busy idle stolen
  read -r busy idle stolen < <(machine_seconds)
  printf '\n=== failures\n%s\n' "$(cat "$scratch/failures")"
  printf '\n=== seconds by stage\n  ended elapsed     CPU\n%s\n' "$(cat "$scratch/times")"
  record_time "$SECONDS" $((busy - machine_before[0])) "total of this machine"
  record_time "" $((idle - machine_before[1])) "idle"
  record_time "" $((stolen - machine_before[2])) "taken by the hypervisor"
}
