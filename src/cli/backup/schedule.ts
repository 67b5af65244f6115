/**
 * `backup schedule` installs or removes this machine's nightly backup. It first tries the key, the
 * target and the token as the job will have them, and tells the cluster to expect backups.
 */

import { accessSync, constants, existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Client } from '#api/client/index.ts';
import { runExecutable, tryRun } from '#base/system/run.ts';
import { systemReason } from '#base/system-reason.ts';
import { idInToken } from '#base/wire/trust/api-token.ts';
import type { Target } from '#files/backup/targets/api.ts';
import { s3Variables } from '#files/backup/targets/s3-requests.ts';
import { type CommandOutcome, localFolder, withAgentClient } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { foreignVariable, serviceProgramOf } from '../service-unit.ts';
import { installJob, type Machine, refuseRootJob, removeJob, thisMachine } from './nightly-job.ts';
import { type NightlyJob, type TimeOfDay, timeOf } from './nightly-texts.ts';
import type { BackupOptions } from './options.ts';
import { isBucket, onlyNamesOf, refuseOwnBucket, withTarget } from './target-options.ts';
import { openerOf } from './target-path.ts';

const agentVariables = ['BELLWETHER_TOKEN', 'BELLWETHER_URL', 'BELLWETHER_HTTP_PORT'];

/** A job for a folder gets no S3 key. */
function variablesFor(target: Target, { env }: Io): NightlyJob['variables'] {
  if (isBucket(target) && env.AWS_SESSION_TOKEN?.trim())
    throw new ExitError(
      'usage',
      'AWS_SESSION_TOKEN is set, so this S3 key is temporary, and the nightly backup would fail ' +
        'once it expires; use a key that needs no such token',
    );
  const passedOn = new Set([...agentVariables, ...(isBucket(target) ? s3Variables : [])]);
  const pairs = Object.entries(env).flatMap(([name, value]) =>
    value && (passedOn.has(name) || foreignVariable.test(name)) ? [[name, value]] : [],
  );
  return Object.fromEntries(pairs);
}

function timeIn({ at = '02:20' }: BackupOptions): TimeOfDay {
  const [, hour, minute] = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(at) ?? [];
  if (hour === undefined)
    throw new ExitError('usage', `--at: got '${at}'. It takes a time such as 02:20`);
  return { hour: Number(hour), minute: Number(minute) };
}

function keyFileOf({ keyFile, token }: BackupOptions): string {
  if (token !== undefined)
    throw new ExitError(
      'usage',
      'a nightly --token would show in the process list; give --token-file or --data',
    );
  if (keyFile === undefined)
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
        `the backup runs as ${user}, who owns the program; ` + `let that user read ${file}`,
      );
  return user;
}

/** Throws unless the job will be able to use the folder. */
async function prepareFolder(folder: string, user: string | null): Promise<void> {
  try {
    accessSync(folder, constants.W_OK);
  } catch (thrown) {
    if (user === null)
      throw new ExitError(
        'refused',
        `the backup can't write to ${folder}: ${systemReason(thrown)}`,
      );
  }
  if (user === null) return;
  // exFAT and many shares refuse this, and may let the user write all the same.
  await tryRun('chown', ['-R', `${user}:`, realpathSync(folder)]);
  const closed = [
    '(',
    '!',
    '-readable',
    '-o',
    '-type',
    'd',
    '!',
    '-writable',
    ')',
    '-print',
    '-quit',
  ];
  const own = ['-regex', String.raw`\.\(/key\.age\|/g[0-9]+\(/.*\)?\)?`];
  const find = ['find', '-L', '.', '!', ...own, '-prune', '-o', ...closed];
  const { status, stdout } = await tryRun('runuser', [
    '-u',
    user,
    '--',
    'env',
    '-C',
    folder,
    ...find,
  ]);
  if (status === 0 && stdout === '') return;
  throw new ExitError(
    'refused',
    `the backup runs as ${user}, who owns the program; ` +
      `let that user read and write ${resolve(folder, stdout.trim())}`,
  );
}

/** Unlike a temporary S3 key, an API token may last for months, so it is not refused. */
async function warnOfExpiry(
  client: Client,
  { tokenFile, data }: BackupOptions,
  io: Io,
): Promise<void> {
  const inVariable = data === undefined ? io.env.BELLWETHER_TOKEN : undefined;
  const text = tokenFile === undefined ? inVariable : readFileSync(tokenFile, 'utf8');
  const id = idInToken(text?.trim() ?? '');
  if (id === null) return;
  const { tokens } = await client.listApiTokens();
  const expiresAt = tokens.find((token) => token.id === id)?.expiresAt;
  if (expiresAt)
    io.err(
      `bellwether: the token expires at ${expiresAt}, and the nightly backup fails from then on\n`,
    );
}

/** The flags that have a value, as arguments. */
const wordsOf = (flags: readonly (readonly unknown[])[]): string[] =>
  flags.filter(([, value]) => value !== undefined).flatMap((flag) => flag.map(String));

/** `--keep-for` as the job passes it on, or null. */
function keepForOf({ keepFor }: BackupOptions): string | null {
  if (keepFor === undefined || keepFor === Infinity) return null;
  const days = keepFor / 86_400_000;
  return Number.isInteger(days) ? `${days}d` : `${Math.ceil(keepFor / 1000)}s`;
}

export async function installSchedule(
  options: BackupOptions,
  io: Io,
  given?: Machine,
): Promise<CommandOutcome> {
  const keepFor = keepForOf(options);
  const only = onlyNamesOf(options);
  const time = timeIn(options);
  const pathOf = (path: string | null | undefined): string | undefined =>
    path ? resolve(path) : undefined;
  // The token in a data folder would win over that of the variable.
  const hasToken = Boolean(io.env.BELLWETHER_TOKEN || options.tokenFile);
  const files = {
    '--key-file': keyFileOf(options),
    '--data': pathOf(options.data ?? (hasToken ? null : localFolder({}, io.env))),
    '--token-file': pathOf(options.tokenFile),
    '--ca-file': pathOf(options.caFile ?? io.env.BELLWETHER_CA_FILE),
  };
  const program = serviceProgramOf(files['--data'] ?? '');
  const machine = given ?? (await thisMachine(io.env));
  refuseRootJob(machine);
  const read = Object.values(files).filter((file) => file !== undefined);
  const user = machine.withoutRoot ? null : await userOf(program, read);
  return withTarget(options, io, (opened) =>
    withAgentClient(options, io, async (client) => {
      const { target } = opened;
      const variables = variablesFor(target, io);
      await refuseOwnBucket(client, target, io);
      for (const name of only ?? []) await client.getName({ name });
      const open = await openerOf(client, opened, options, io);
      await open();
      const folders = isBucket(target) ? [] : [target.shown];
      for (const folder of folders) await prepareFolder(folder, user);
      const { '--key-file': keyFile, ...ofAgent } = files;
      const connection = wordsOf([...Object.entries(ofAgent), ['--url', options.url]]);
      const shared = [...wordsOf([['--key-file', keyFile]]), ...connection];
      const probe = [...program, 'leader', ...connection];
      const limits = wordsOf([
        ['--limit-rate', options.limitRate && `${options.limitRate}B`],
        ...(only ?? []).map((name) => ['--only', `@${name}`]),
      ]);
      const command = [
        ...program,
        'backup',
        '--existing',
        '--to',
        target.shown,
        ...shared,
        ...limits,
      ];
      // This comes first, since it also shows that the token has the scope `admin`.
      await client.putBackupSchedule({ body: { only } });
      await warnOfExpiry(client, options, io);
      // The nightly job can't confirm that a removed name loses its last snapshot.
      const from = ['--yes', '--from', target.shown, ...shared];
      const prune =
        keepFor === null ? null : [...program, 'backup', 'prune', ...from, '--keep-for', keepFor];
      const needs = [...folders, ...read]
        .filter((path) => existsSync(path))
        .map((path) => realpathSync(path));
      const where = await installJob(
        { command, probe, prune, variables, needs, user, ...time },
        machine,
      );
      const pruning = keepFor === null ? '' : `, and prunes what is older than ${keepFor}`;
      return {
        value: { target: target.shown, at: timeOf(time), command, pruneCommand: prune },
        text:
          `this machine backs up to ${target.shown} every day at ${timeOf(time)}${pruning}\n` +
          `${where}\n` +
          `Keep a copy of ${files['--key-file']} elsewhere: nothing can be restored without it\n`,
      };
    }),
  );
}

export async function removeSchedule(
  options: BackupOptions,
  io: Io,
  given?: Machine,
): Promise<CommandOutcome> {
  const machine = given ?? (await thisMachine(io.env));
  const removed = await removeJob(machine);
  refuseRootJob(machine);
  await withAgentClient(options, io, (client) => client.deleteBackupSchedule());
  const job = removed ? 'the nightly backup is removed' : 'this machine has no nightly backup';
  return { value: { removed }, text: `${job}; the cluster expects none until the next backup\n` };
}
