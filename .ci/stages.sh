# The stage runner of .ci/run and .ci/long. A script sources this file, declares its stages in
# order with `stage`, and ends with `run_stages "$@"`.
set -u
cd "$(dirname "$0")/.." || exit 1
export NO_COLOR=1

names=()
# The stages that run when none is named; empty: all.
default_stages=()
# The stages after whose failure no other one runs.
vital_stages=(setup)
# Each of these stages runs beside the stages after it, and has ended before the stage that is named
# here begins.
declare -A ends_before
# Each stage of the last run has a line here: its name, its result and its seconds.
times_file=.cache/stage-times/$(basename "$0").tsv
declare -A descriptions commands

# stage NAME DESCRIPTION COMMAND: declares a stage. COMMAND is shell code; it runs with `set -e`.
stage() {
  names+=("$1")
  descriptions[$1]=$2
  commands[$1]=$3
}

# skip REASON: ends the current stage, which then counts as neither passed nor failed.
skip() {
  echo "$1" >"$logs/$name.skipped"
  exit 0
}

# Installs the Debian packages that the tests need for namespaces, packet filters, disks and clocks.
install_system_packages() {
  local pair missing=()
  for pair in ip:iproute2 iptables:iptables unshare:util-linux mkfs.ext4:e2fsprogs \
    openssl:openssl cc:gcc; do
    command -v "${pair%%:*}" >/dev/null || missing+=("${pair##*:}")
  done
  [ -e /usr/include/errno.h ] || missing+=(libc6-dev)
  compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' >/dev/null || missing+=(libfaketime)
  [ ${#missing[@]} -gt 0 ] || return 0
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    echo "note: not root on Debian, so these packages stay missing: ${missing[*]}"
    return 0
  fi
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
}

stage setup 'system packages, npm packages and the bundle; always runs first' '
  install_system_packages
  node scripts/setup.mjs --build'

# Log lines that are shown for a stage that passed.
summary_lines='^(seeds|cuts|bugs?|planted|failover|chaos|testbed|kills|note:|left out:|\|) |^ +Tests '
# Log lines that name a failure. They are repeated at the end of the output.
failure_lines='^ *(FAIL|×|[A-Za-z]*Error:) ?|violation|NOT CAUGHT|^(seed|scenario) .* failed'
failure_lines+='|^ *(repeat|again|not so|not as claimed): |Check failed|two acted|unexpectedly'

# file_times LOG: prints the time of each test file in vitest's output that took 2 s or more.
file_times() {
  sed -nE 's/^ *[^ ]+ .*(test\/[^ ]+\.test\.ts) \([0-9]+ tests?[^)]*\) ([0-9]+)ms.*/\2 \1/p' "$1" |
    sort -rn | awk '$1 >= 2000 { printf "        %5.0f s %s\n", $1 / 1000, $2 }'
}

list_stages() {
  local name
  for name in "${names[@]}"; do printf '%-20s %s\n' "$name" "${descriptions[$name]}"; done
  [ ${#default_stages[@]} -eq 0 ] || printf '\nWithout arguments: %s\n' "${default_stages[*]}"
}

# execute_stage NAME: runs one stage with its output in a log, and notes its exit code and seconds.
execute_stage() {
  local name=$1 start=$SECONDS
  # Not part of a condition: there, bash would ignore `set -e`.
  (
    set -e
    eval "${commands[$name]}"
  ) >"$logs/$name.log" 2>&1 </dev/null
  echo "$? $((SECONDS - start))" >"$logs/$name.ended"
}

# report_stage NAME: prints the result and the time of a stage that has ended.
report_stage() {
  local name=$1 log=$logs/$1.log code=1 seconds=0 result
  read -r code seconds <"$logs/$name.ended"
  if [ -e "$logs/$name.skipped" ]; then
    result=skipped
    skipped+=("$name")
    echo "SKIPPED $name: $(cat "$logs/$name.skipped")"
  elif [ "$code" -eq 0 ]; then
    result=passed
    passed=$((passed + 1))
    echo "ok      $name ($seconds s)"
    grep -aE "$summary_lines" "$log" | sed 's/^ */          /'
    file_times "$log"
  else
    result=failed
    failed=$((failed + 1))
    echo "FAILED  $name ($seconds s)"
    tail -n 150 "$log"
    {
      echo "FAILED  $name; its whole output is in $log"
      grep -aE "$failure_lines" "$log" | cut -c 1-160 | tail -n 8
    } >>"$logs/failures"
    [[ " ${vital_stages[*]} " != *" $name "* ]] || stopped_by=$name
  fi
  printf '%s\t%s\t%s\n' "$name" "$result" "$seconds" >>"$times_file"
}

# run_stage NAME: runs a stage, or starts it if it is one that runs beside others.
run_stage() {
  if [ -z "${ends_before[$1]:-}" ]; then
    execute_stage "$1"
    report_stage "$1"
    return
  fi
  execute_stage "$1" &
  running[$1]=$!
}

# await_stages [NEXT]: waits for the stages that must end before NEXT, or for all.
await_stages() {
  local name
  for name in "${!running[@]}"; do
    [ "${1:-${ends_before[$name]}}" = "${ends_before[$name]}" ] || continue
    wait "${running[$name]}"
    unset "running[$name]"
    report_stage "$name"
  done
}

# run_stages [--list | STAGE...]: runs the named or the default stages in order. The last line
# of the output counts the stages. Exits with 1 if one failed and with 2 for an unknown name.
run_stages() {
  local name logs passed=0 failed=0 skipped=() stopped_by=''
  local -A running=()
  if [ "${1:-}" = --list ]; then
    list_stages
    exit 0
  fi
  for name in "$@"; do
    [ -n "$name" ] && [ -n "${commands[$name]:-}" ] && continue
    { echo "usage: $0 [--list | STAGE...]"; list_stages; } >&2
    exit 2
  done
  [ $# -gt 0 ] || set -- "${default_stages[@]}"
  [ $# -gt 0 ] || set -- "${names[@]}"

  logs=$(mktemp -d -t bellwether-ci-XXXXXX)
  mkdir -p "$(dirname "$times_file")"
  : >"$times_file"
  run_stage setup
  export PATH="$PWD/node_modules/.bin:$PATH"
  for name in "$@"; do
    [ -z "$stopped_by" ] || break
    await_stages "$name"
    [ "$name" = setup ] || run_stage "$name"
  done
  await_stages

  if [ "$failed" -eq 0 ]; then rm -rf "$logs"; else cat "$logs/failures"; fi
  [ -z "$stopped_by" ] || echo "no stage ran after $stopped_by"
  [ ${#skipped[@]} -eq 0 ] || echo "skipped: ${skipped[*]}"
  echo "total $((SECONDS / 60)) min $((SECONDS % 60)) s"
  echo "$passed passed, $failed failed"
  exit $((failed > 0))
}
