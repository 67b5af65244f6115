/**
 * The files of the nightly backup: a systemd service with its timer, or else a cron job. Every user
 * can read those, so the credentials are in a third file that only root can read.
 */
import { accessSync, constants, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorText } from '../../base/error.ts';
import { writeDurablySync } from '../../system/durable-file.ts';
import { type RunResult, tryRun } from '../../system/run.ts';
import { ExitError } from '../exit-code.ts';
import { shellArgument } from '../program-name.ts';
import { commandArgument, systemFolders, unitArgument } from '../service-unit.ts';

const name = 'bellwether-nightly-backup';
const timerName = `${name}.timer`;

export interface NightlyJob {
  readonly command: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
  /** null: root. */
  readonly user: string | null;
  readonly hour: number;
  readonly minute: number;
}

/** The parts of the machine that the installation uses. */
export interface Machine {
  readonly hasSystemd: boolean;
  readonly units: string;
  readonly etc: string;
  readonly systemctl: (args: readonly string[]) => Promise<Pick<RunResult, 'status' | 'stderr'>>;
}

export const thisMachine = (): Machine => ({
  hasSystemd: existsSync(systemFolders.running),
  units: systemFolders.units,
  etc: '/etc',
  systemctl: (args) => tryRun('systemctl', args),
});

const pathsOn = ({ units, etc }: Machine) => ({
  service: join(units, `${name}.service`),
  timer: join(units, timerName),
  cron: join(etc, 'cron.d', name),
  variables: join(etc, `${name}.env`),
});

export const timeOf = ({ hour, minute }: Pick<NightlyJob, 'hour' | 'minute'>): string =>
  [hour, minute].map((count) => String(count).padStart(2, '0')).join(':');

/** systemd and the shell read this form alike. */
const variablesText = ({ variables }: NightlyJob): string =>
  Object.entries(variables)
    .map(([variable, value]) => `${variable}="${value.replace(/["\\`$]/g, '\\$&')}"\n`)
    .join('');

function serviceText(
  { command: [binary = '', ...args], user }: NightlyJob,
  variables: string,
): string {
  return `[Unit]
Description=Bellwether nightly backup
Wants=network-online.target
After=network-online.target

[Service]
Type=oneshot
ExecStart=${[unitArgument(binary), ...args.map(commandArgument)].join(' ')}
EnvironmentFile=${variables.replaceAll('%', '%%')}
${user === null ? '' : `User=${user}\n`}Nice=10
`;
}

const timerText = (job: NightlyJob): string => `[Unit]
Description=Nightly Bellwether backup

[Timer]
OnCalendar=*-*-* ${timeOf(job)}:00
Persistent=true

[Install]
WantedBy=timers.target
`;

/** cron mails what a job prints, so only errors are printed. `flock` skips a night if one runs. */
function cronText({ command, user, hour, minute }: NightlyJob, variables: string): string {
  const asUser = user === null ? [] : ['runuser', '-u', user, '--'];
  const words = ['flock', '-n', variables, 'nice', ...asUser, ...command].map(shellArgument);
  const line = `set -a; . ${shellArgument(variables)}; ${words.join(' ')} >/dev/null`;
  return `# Written by \`bellwether backup schedule\`.
SHELL=/bin/sh
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
${minute} ${hour} * * * root ${line.replaceAll('%', '\\%')}
`;
}

export function mayInstall({ etc }: Machine): boolean {
  try {
    accessSync(etc, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** What a user without root does instead. The variables may be secret, so it only names them. */
export function crontabAdvice(
  { command, variables, hour, minute }: NightlyJob,
  lock: string,
): string {
  const words = ['flock', '-n', lock, 'nice', ...command].map(shellArgument).join(' ');
  const names = Object.keys(variables).join(', ');
  return (
    `Add this line with crontab -e${names && `, and set ${names} above it`}:\n` +
    `${minute} ${hour} * * * ${words.replaceAll('%', '\\%')} >/dev/null\n`
  );
}

async function control(machine: Machine, ...args: string[]): Promise<void> {
  const { status, stderr } = await machine.systemctl(args);
  if (status !== 0)
    throw new ExitError('failure', `systemctl ${args.join(' ')} failed: ${stderr.trim()}`);
}

function asRoot(change: () => void): void {
  try {
    change();
  } catch (cause) {
    const text = `the nightly backup can't be changed: ${errorText(cause)}; run it as root`;
    // With the cause, the message would advise a chown of the data folder.
    throw new ExitError('failure', text);
  }
}

/** Replaces an earlier job. Resolves with a sentence on where its output goes. */
export async function installJob(job: NightlyJob, machine: Machine): Promise<string> {
  const paths = pathsOn(machine);
  if (job.command.some((word) => word.includes('\n')))
    throw new ExitError('usage', 'a path of the nightly backup has a line break');
  if (!machine.hasSystemd && !existsSync(join(machine.etc, 'cron.d')))
    throw new ExitError(
      'failure',
      `this machine has neither systemd nor cron; have your scheduler run: ` +
        job.command.map(shellArgument).join(' '),
    );
  asRoot(() => {
    writeDurablySync(paths.variables, variablesText(job), 0o600);
    if (!machine.hasSystemd)
      return writeDurablySync(paths.cron, cronText(job, paths.variables), 0o644);
    writeDurablySync(paths.service, serviceText(job, paths.variables), 0o644);
    writeDurablySync(paths.timer, timerText(job), 0o644);
    rmSync(paths.cron, { force: true });
  });
  if (!machine.hasSystemd)
    return `It is in ${paths.cron}, so cron must be running; it mails errors to root`;
  await control(machine, 'daemon-reload');
  await control(machine, 'enable', '--now', timerName);
  return `Run it now: systemctl start --no-block ${name}; its log: journalctl -u ${name}`;
}

/** Resolves with whether there was one. */
export async function removeJob(machine: Machine): Promise<boolean> {
  const paths = pathsOn(machine);
  const found = Object.values(paths).filter((path) => existsSync(path));
  const hasTimer = machine.hasSystemd && found.includes(paths.timer);
  if (hasTimer) await control(machine, 'disable', '--now', timerName);
  asRoot(() => {
    for (const path of found) rmSync(path);
  });
  if (hasTimer) await control(machine, 'daemon-reload');
  return found.length > 0;
}
