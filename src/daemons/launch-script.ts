/**
 * The shell script that launches a daemon. It records its process identity before it execs the
 * daemon under the same pid, so no daemon runs without a record. It also sets the limits and starts
 * the loop that writes and rotates the daemon's output.
 *
 * The loop outlives the agent and ends with the daemon, when `dd` reads nothing. A full or broken
 * disk, or a deleted log, loses output but never blocks the daemon. The log is opened with `true`
 * instead of `:`, because a failed redirection of `:` exits the shell.
 */
import { batchBlockBytes, batchBlocks, fileBytesSoft, filesKept } from './output-log.ts';

export const statFile = 'process.stat';
/** The FIFO that the daemon and its children write to, unless they redirect their output. */
export const outputPipe = 'output.fifo';

/**
 * Arguments: folder, `sync` or -, limits (KiB of memory or 0, files or 0, processors or -), the
 * command. Output is synced only where `dd` can do that.
 */
export const launchScript = `
dir=$1 sync=$2 data=$3 files=$4 processors=$5
shift 5
umask 077
if read -r stat 2>/dev/null < /proc/$$/stat; then :; else stat=$$; fi
note=$dir/${statFile}
printf '%s\\n' "$stat" > "$note.new" && mv "$note.new" "$note" || exit 125
[ "$processors" = - ] || taskset -pc "$processors" $$ >/dev/null || exit 125
[ "$data" = 0 ] || ulimit -d "$data" || exit 125
[ "$files" = 0 ] || ulimit -n "$files" || exit 125
fifo=$dir/${outputPipe} log=$dir/output.log
rm -f "$fifo"
mkfifo "$fifo" || exit 125
(
  trap '' HUP INT TERM
  exec 2>/dev/null
  export LC_ALL=C
  size() { wc -c < "$log" || echo 0; }
  copy() { dd bs=${batchBlockBytes} count=${batchBlocks} "$@"; }
  synced() { copy of="$log" oflag=append,dsync conv=notrunc; }
  append() { if [ "$sync" = sync ]; then synced; else copy >> "$log"; fi; }
  true >> "$log"
  [ "$sync" = - ] || synced < /dev/null || sync=-
  while :; do
    said=$(append 2>&1) || {
      true > "$log"
      said=$(copy 2>&1 > /dev/null) || exit 1
    }
    case $said in 0+0*) exit 0 ;; esac
    if [ "$(size)" -ge ${fileBytesSoft} ]; then
      i=${filesKept - 1}
      while [ $i -gt 1 ]; do
        [ ! -f "$log.$((i - 1))" ] || mv -f "$log.$((i - 1))" "$log.$i"
        i=$((i - 1))
      done
      mv -f "$log" "$log.1"
      true >> "$log"
    fi
  done
) < "$fifo" > /dev/null &
exec "$@" > "$fifo" 2>&1 < /dev/null
`;
