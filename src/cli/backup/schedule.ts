/**
 * `backup schedule` installs or removes this machine's nightly backup. It first tries the key, the
 * target and the token as the job will have them, and tells the cluster to expect backups.
 */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { claimRepository } from '../../backup/repository.ts';
import type { Target } from '../../backup/targets/api.ts';
import { s3Variables } from '../../backup/targets/s3-requests.ts';
import { runExecutable, tryRun } from '../../system/run.ts';
import { localFolder, type Outcome, withAgentClient } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { foreignVariable, serviceProgramOf } from '../service-unit.ts';
import type { Options } from './file-backup.ts';
import {
  crontabAdvice,
  installJob,
  type Machine,
  mayInstall,
  type NightlyJob,
  removeJob,
  thisMachine,
  timeOf,
} from './nightly-job.ts';
import { isBucket, onlyNamesOf, refuseOwnBucket, withTarget } from './target-options.ts';

const agentVariables = ['BELLWETHER_TOKEN', 'BELLWETHER_URL', 'BELLWETHER_HTTP_PORT'];

/** A job for a folder gets no S3 key. */
function variablesFor(target: Target, { env }: Io): NightlyJob['variables'] {
  const passedOn = new Set([...agentVariables, ...(isBucket(target) ? s3Variables : [])]);
  const pairs = Object.entries(env).flatMap(([name, value]) =>
    value && (passedOn.has(name) || foreignVariable.test(name)) ? [[name, value]] : [],
  );
  return Object.fromEntries(pairs);
}

function timeIn({ at = '02:20' }: Options): Pick<NightlyJob, 'hour' | 'minute'> {
  const [, hour, minute] = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(String(at)) ?? [];
  if (hour === undefined)
    throw new ExitError('usage', `--at: got '${at}'. It takes a time such as 02:20`);
  return { hour: Number(hour), minute: Number(minute) };
}

function keyFileOf({ keyFile, token }: Options): string {
  if (token !== undefined)
    throw new ExitError(
      'usage',
      'a nightly --token would show in the process list; give --token-file or --data',
    );
  if (typeof keyFile !== 'string')
    throw new ExitError(
      'usage',
      'backup schedule needs --key-file, since nobody types a passphrase at night',
    );
  const path = resolve(keyFile);
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isFile() === false)
    throw new ExitError('usage', '--key-file must be a file that stays, and no pipe');
  if (((stats?.mode ?? 0) & 0o004) !== 0)
    throw new ExitError('usage', `every user can read the key; run: chmod 600 ${path}`);
  return path;
}

/** The job runs as the program's owner, so that root never runs another user's file. */
async function userOf(
  program: readonly string[],
  files: readonly string[],
): Promise<string | null> {
  const uid = program.map((path) => statSync(path).uid).find((one) => one !== 0);
  if (uid === undefined) return null;
  const user = (await runExecutable('id', ['-nu', String(uid)])).trim();
  for (const file of files)
    if ((await tryRun('runuser', ['-u', user, '--', 'test', '-r', file])).status !== 0)
      throw new ExitError(
        'usage',
        `the backup runs as ${user}, who owns the program; ` +
          `run this as root, and let that user read ${file}`,
      );
  return user;
}

export async function installSchedule(
  options: Options,
  io: Io,
  machine: Machine = thisMachine(),
): Promise<Outcome> {
  const only = onlyNamesOf(options);
  const time = timeIn(options);
  const pathOf = (value: unknown): string | undefined =>
    value ? resolve(String(value)) : undefined;
  // The token in a data folder would win over that of the variable.
  const hasToken = Boolean(io.env.BELLWETHER_TOKEN || options.tokenFile);
  const files = {
    '--key-file': keyFileOf(options),
    '--data': pathOf(options.data ?? (hasToken ? null : localFolder({}, io.env))),
    '--token-file': pathOf(options.tokenFile),
    '--ca-file': pathOf(options.caFile ?? io.env.BELLWETHER_CA_FILE),
  };
  const program = serviceProgramOf(files['--data'] ?? '');
  const installs = mayInstall(machine);
  const read = Object.values(files).filter((file) => file !== undefined);
  const user = installs ? await userOf(program, read) : null;
  return withTarget(options, io, ({ target, passphrase }) =>
    withAgentClient(options, io, async (client) => {
      await refuseOwnBucket(client, target, io);
      const clusterId = (await client.getStatus()).cluster.id;
      for (const name of only ?? []) await client.getName({ name });
      await claimRepository(target, { passphrase, clusterId });
      if (user !== null && !isBucket(target))
        await runExecutable('chown', ['-R', `${user}:`, target.shown]);
      const flags = [
        ['--to', target.shown],
        ...Object.entries(files),
        ['--url', options.url],
        ['--limit-rate', options.limitRate && `${options.limitRate}B`],
        ...(only ?? []).map((name) => ['--only', `@${name}`]),
      ].filter(([, value]) => value !== undefined);
      const command = [...program, 'backup', '--existing', ...flags.flat().map(String)];
      // This comes first, since it also shows that the token has the scope `admin`.
      await client.putBackupSchedule({ body: { only } });
      const job = { command, variables: variablesFor(target, io), user, ...time };
      if (!installs) {
        io.err(crontabAdvice(job, files['--key-file']));
        throw new ExitError(
          'failure',
          'only root can install the job; add that line, since the cluster now expects backups',
        );
      }
      const where = await installJob(job, machine);
      return {
        value: { target: target.shown, at: timeOf(time), command },
        text:
          `this machine backs up to ${target.shown} every day at ${timeOf(time)}\n${where}\n` +
          `Keep a copy of ${files['--key-file']} elsewhere: nothing can be restored without it\n`,
      };
    }),
  );
}

export async function removeSchedule(
  options: Options,
  io: Io,
  machine: Machine = thisMachine(),
): Promise<Outcome> {
  const removed = await removeJob(machine);
  await withAgentClient(options, io, (client) => client.deleteBackupSchedule());
  const job = removed ? 'the nightly backup is removed' : 'this machine has no nightly backup';
  return { value: { removed }, text: `${job}; the cluster expects none until the next backup\n` };
}
