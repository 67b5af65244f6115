/**
 * The texts of the nightly backup's files. systemd and cron start the same script, so a night goes
 * the same way under both. Only the file of the variables has secrets.
 */
import { exitCodes } from '../exit-code.ts';
import { shellArgument } from '../program-name.ts';
import { commandArgument } from '../service-unit.ts';

export interface TimeOfDay {
  readonly hour: number;
  readonly minute: number;
}

/** Its time is local. */
export interface NightlyJob extends TimeOfDay {
  readonly command: readonly string[];
  /** Succeeds once the agent knows a leader. */
  readonly probe: readonly string[];
  /** null: nothing is ever deleted. */
  readonly prune: readonly string[] | null;
  readonly variables: Readonly<Record<string, string>>;
  /** Real paths that may be on disks that are mounted late. */
  readonly needs: readonly string[];
  /** null: whoever installs it. */
  readonly user: string | null;
}

export interface JobPaths {
  readonly script: string;
  readonly variables: string;
}

/** Few, because each run that is incomplete leaves a snapshot. */
const pausesSeconds = [60, 600, 3600];
const heading = '# Written by `bellwether backup schedule`.';

const shellLine = (words: readonly string[]): string => words.map(shellArgument).join(' ');

export const timeOf = ({ hour, minute }: TimeOfDay): string =>
  [hour, minute].map((count) => String(count).padStart(2, '0')).join(':');

/** By the offset that the local time has at `now`. */
export function inUtc({ hour, minute }: TimeOfDay, now: Date): TimeOfDay {
  const minutes = (60 * (hour + 24) + minute + now.getTimezoneOffset()) % (24 * 60);
  return { hour: Math.floor(minutes / 60), minute: minutes % 60 };
}

/** systemd and the shell read this form alike. */
export const variablesText = ({ variables }: NightlyJob): string =>
  Object.entries(variables)
    .map(([variable, value]) => `${variable}="${value.replace(/["\\`$]/g, '\\$&')}"\n`)
    .join('');

/**
 * Any failure is repeated: a disk that is not mounted yet may hide the program, the key or the
 * token, and each of those has another exit code.
 */
export const scriptText = ({ command, prune }: NightlyJob): string => `${heading}
back_up() { ${shellLine(command)}; }
prune() { ${prune === null ? ': no --keep-for was given' : shellLine(prune)}; }

back_up
status=$?
# The target may be full, and would then never take a backup again.
[ $status -eq ${exitCodes.failure} ] && prune
for pause in ${pausesSeconds.join(' ')}; do
  [ $status -eq 0 ] && break
  echo "the backup ended with code $status; trying again in $pause s" >&2
  sleep $pause
  back_up && echo 'the backup has now succeeded' >&2
  status=$?
done
case $status in
  0) prune; status=$? ;;
  # Incomplete snapshots take room too. A prune keeps the last whole state.
  ${exitCodes['not now']}) prune ;;
esac
exit $status
`;

/** The units that would mount this path or a folder above it, as `systemd-escape` names them. */
function mountUnitsOf(path: string): string[] {
  const names = path
    .slice(1)
    .replace(/^\.|[^\w:./]/gu, (sign) => Buffer.from(sign).toString('hex').replace(/../g, '\\x$&'))
    .split('/');
  const units = names.map((_, i) => `${names.slice(0, i + 1).join('-')}.mount`);
  return units.filter((unit) => unit.length < 256);
}

/**
 * With `RequiresMountsFor`, a mount that times out would cancel the script and its further tries.
 * `WantsMountsFor` needs systemd 256.
 */
export function serviceText({ needs, user, probe }: NightlyJob, paths: JobPaths): string {
  // A missed backup is made up for at boot, while the agents are still starting.
  const waiting = 'for _ in $(seq 60); do "$@" >/dev/null 2>&1 && break; sleep 2; done';
  const awaited = ['network-online.target', ...new Set(needs.flatMap(mountUnitsOf))].join(' ');
  return `[Unit]
Description=Bellwether nightly backup
Wants=${awaited}
After=${awaited}

[Service]
Type=oneshot
ExecStartPre=-/bin/sh ${['-c', waiting, 'sh', ...probe].map(commandArgument).join(' ')}
ExecStart=/bin/sh ${commandArgument(paths.script)}
EnvironmentFile=${paths.variables.replaceAll('%', '%%')}
${user === null ? '' : `User=${user}\n`}Nice=10
`;
}

/** In UTC, because systemd leaves out a local time that a change of the clocks skips. */
export const timerText = (utc: TimeOfDay): string => `[Unit]
Description=Nightly Bellwether backup

[Timer]
OnCalendar=*-*-* ${timeOf(utc)}:00 UTC
Persistent=true

[Install]
WantedBy=timers.target
`;

/** Runs the job from a shell. `flock` skips a night if one still runs; macOS lacks it. */
export function startLine({ user }: NightlyJob, { script, variables }: JobPaths): string {
  const lock = process.platform === 'darwin' ? [] : ['flock', '-n', variables];
  const asUser = user === null ? [] : ['runuser', '-u', user, '--'];
  const words = [...lock, 'nice', ...asUser, '/bin/sh', script];
  return `set -a; . ${shellArgument(variables)}; ${shellLine(words)}`;
}

/** cron mails what a job prints, so only errors are printed. */
const cronCommand = (job: NightlyJob, paths: JobPaths): string =>
  `${startLine(job, paths).replaceAll('%', '\\%')} >/dev/null`;

export const crontabLine = (job: NightlyJob, paths: JobPaths): string =>
  `${job.minute} ${job.hour} * * * ${cronCommand(job, paths)}`;

export const cronFileText = (job: NightlyJob, paths: JobPaths): string => `${heading}
SHELL=/bin/sh
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
${job.minute} ${job.hour} * * * root ${cronCommand(job, paths)}
`;
