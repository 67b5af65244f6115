/**
 * Installs and removes the nightly backup: a systemd timer, or else a cron job. Root's job belongs
 * to the machine. Any other user's is in that user's own systemd or crontab.
 */
import { chmodSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { errorText } from '#base/error.ts';
import { writeDurablySync } from '#base/system/durable-file.ts';
import { expandHome } from '#base/system/home.ts';
import { type RunResult, tryRun } from '#base/system/run.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { systemFolders } from '../service-unit.ts';
import {
  cronFileText,
  crontabLine,
  inUtc,
  type NightlyJob,
  scriptText,
  serviceText,
  startLine,
  timeOf,
  timerText,
  variablesText,
} from './nightly-texts.ts';

const name = 'bellwether-nightly-backup';
const timerName = `${name}.timer`;

/** The parts of the machine that the installation uses. */
export interface Machine {
  /** Whether systemd runs the timers in `units` while nobody is logged in. */
  readonly hasSystemd: boolean;
  readonly units: string;
  /** The folder of the script and the variables. */
  readonly etc: string;
  readonly systemctl: (args: readonly string[]) => Promise<Pick<RunResult, 'status' | 'stderr'>>;
  readonly withoutRoot?: {
    readonly crontab: (argument: string) => Promise<RunResult>;
    /** Whether root has installed a job already. */
    readonly hasRootJob: boolean;
  };
}

const pathsOn = ({ units, etc }: Machine) => ({
  service: join(units, `${name}.service`),
  timer: join(units, timerName),
  enabled: join(units, 'timers.target.wants', timerName),
  cron: join(etc, 'cron.d', name),
  script: join(etc, `${name}.sh`),
  variables: join(etc, `${name}.env`),
});

/** Without lingering, a user's systemd ends with the last session. */
async function lingers(uid: number): Promise<boolean> {
  const { stdout } = await tryRun('loginctl', ['show-user', String(uid), '--property=Linger']);
  return stdout.trim() === 'Linger=yes';
}

export async function thisMachine(env: Io['env']): Promise<Machine> {
  const system: Machine = {
    hasSystemd: existsSync(systemFolders.running),
    units: systemFolders.units,
    etc: '/etc',
    systemctl: (args) => tryRun('systemctl', args),
  };
  const uid = process.geteuid?.() ?? 0;
  if (uid === 0) return system;
  // Not XDG_CONFIG_HOME: systemd does not see what a shell has set.
  const config = expandHome('~/.config', env);
  // `su` and `sudo` leave this unset.
  const session = { XDG_RUNTIME_DIR: `/run/user/${uid}` };
  return {
    hasSystemd: system.hasSystemd && (await lingers(uid)),
    units: join(config, 'systemd', 'user'),
    etc: join(config, 'bellwether'),
    systemctl: (args) => tryRun('systemctl', ['--user', ...args], { env: session }),
    withoutRoot: {
      crontab: (argument) => tryRun('crontab', [argument], { env: { LC_ALL: 'C' } }),
      hasRootJob: existsSync(pathsOn(system).variables),
    },
  };
}

/** A user can neither replace nor remove root's job, and a second one would run beside it. */
export function refuseRootJob({ withoutRoot }: Machine): void {
  if (withoutRoot?.hasRootJob)
    throw new ExitError(
      'failure',
      "root has installed this machine's nightly backup; run it as root",
    );
}

async function control(machine: Machine, ...args: string[]): Promise<void> {
  const { status, stderr } = await machine.systemctl(args);
  if (status !== 0)
    throw new ExitError('failure', `systemctl ${args.join(' ')} failed: ${stderr.trim()}`);
}

function changing(change: () => void): void {
  try {
    change();
  } catch (cause) {
    // With the cause, the message would advise a chown of the data folder.
    throw new ExitError('failure', `the nightly backup can't be changed: ${errorText(cause)}`);
  }
}

const write = (path: string, text: string, mode = 0o644): void =>
  changing(() => {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeDurablySync(path, text, mode);
    // The job's user must read the script under any umask.
    chmodSync(path, mode);
  });

const remove = (...paths: string[]): void =>
  changing(() => {
    for (const path of paths) rmSync(path, { force: true });
  });

/**
 * Replaces or removes the job's line in a user's crontab, and keeps all others. Resolves with null,
 * or with why the crontab can't be read; it is then left alone.
 */
async function setCrontabLine(machine: Machine, line: string | null): Promise<string | null> {
  if (machine.withoutRoot === undefined) return null;
  const { crontab } = machine.withoutRoot;
  const { stdout, stderr, failure, code } = await crontab('-l');
  if (code === 'ENOENT') return 'cron is not installed';
  if (failure !== null && !/no crontab for|can't open.*No such file/.test(stderr)) return failure;
  const old = stdout === '' ? [] : stdout.replace(/\n$/, '').split('\n');
  const others = old.filter((one) => !one.includes(`/${name}.sh`));
  if (line === null && others.length === old.length) return null;
  const lines = line === null ? others : [...others, line];
  const draft = join(machine.etc, 'crontab');
  write(draft, lines.map((one) => `${one}\n`).join(''), 0o600);
  const written = await crontab(draft);
  remove(draft);
  if (written.failure !== null) throw new ExitError('failure', written.failure);
  return null;
}

async function installTimer(job: NightlyJob, machine: Machine): Promise<string> {
  const paths = pathsOn(machine);
  const utc = inUtc(job, new Date());
  write(paths.service, serviceText(job, paths));
  write(paths.timer, timerText(utc));
  await control(machine, 'daemon-reload');
  await control(machine, 'enable', '--now', timerName);
  remove(paths.cron);
  await setCrontabLine(machine, null);
  const whose = machine.withoutRoot ? ' --user' : '';
  return (
    `The timer stays at ${timeOf(utc)} UTC when the clocks change\n` +
    `Run it now: systemctl${whose} start --no-block ${name}; its log: journalctl${whose} -u ${name}`
  );
}

async function installInCrontab(job: NightlyJob, machine: Machine): Promise<string> {
  const paths = pathsOn(machine);
  const why = await setCrontabLine(machine, crontabLine(job, paths));
  if (why !== null)
    throw new ExitError(
      'failure',
      `the cluster now expects backups, but nothing starts the job: ${why}. With systemd, run ` +
        "'loginctl enable-linger' and repeat this. Or have your scheduler run: " +
        startLine(job, paths),
    );
  remove(paths.enabled, paths.timer, paths.service);
  return 'It is in your crontab, so cron must be running; it mails errors to you';
}

/** Replaces an earlier job. Resolves with a sentence on where its output goes. */
export async function installJob(job: NightlyJob, machine: Machine): Promise<string> {
  const paths = pathsOn(machine);
  write(paths.variables, variablesText(job), 0o600);
  write(paths.script, scriptText(job));
  if (machine.hasSystemd) return installTimer(job, machine);
  if (machine.withoutRoot) return installInCrontab(job, machine);
  if (!existsSync(dirname(paths.cron)))
    throw new ExitError(
      'failure',
      'this machine has neither systemd nor cron; ' +
        `have your scheduler run: ${startLine(job, paths)}`,
    );
  write(paths.cron, cronFileText(job, paths));
  return `It is in ${paths.cron}, so cron must be running; it mails errors to root`;
}

/** Resolves with whether there was one. */
export async function removeJob(machine: Machine): Promise<boolean> {
  const paths = pathsOn(machine);
  const found = Object.values(paths).filter((path) => existsSync(path));
  const hasTimer = machine.hasSystemd && found.includes(paths.timer);
  if (hasTimer) await control(machine, 'disable', '--now', timerName);
  await setCrontabLine(machine, null);
  remove(...found);
  if (hasTimer) await control(machine, 'daemon-reload');
  return found.length > 0;
}
