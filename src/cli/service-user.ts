/**
 * The user of a service (`--user`): checks that it can reach what the agent needs, and gives it the
 * data folder that `join` filled as root. A folder that holds other users' data is never taken.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { runExecutable, tryRun } from '#base/system/run.ts';
import { ExitError } from './exit-code.ts';

export interface ServiceUser {
  readonly name: string;
  readonly uid: string;
  readonly gid: string;
}

export interface UserNeeds {
  readonly data: string;
  /** The program and its configuration. */
  readonly files: readonly string[];
}

async function findUser(name: string): Promise<ServiceUser> {
  const isName = /^\w[\w.-]*$/.test(name);
  const { stdout } = isName ? await tryRun('getent', ['passwd', name]) : { stdout: '' };
  const [, , uid, gid] = stdout.split(':');
  if (uid !== undefined && gid !== undefined) return { name, uid, gid };
  throw new ExitError(
    'usage',
    `--user: this machine has no user '${name}'; create one with: useradd --system NAME`,
  );
}

/** Throws a usage error with the remedy if the agent could not run as this user. */
export async function checkUser(name: string, { data, files }: UserNeeds): Promise<ServiceUser> {
  const user = await findUser(name);
  const refusal = (why: string) => new ExitError('usage', `--user ${name}: ${why}`);
  const asUser = ['--reuid', user.uid, '--regid', user.gid, '--init-groups'];
  async function may(flag: '-r' | '-x', path: string): Promise<boolean> {
    const { status, stderr, failure } = await tryRun('setpriv', [...asUser, 'test', flag, path]);
    if (status === null || (status !== 0 && stderr !== ''))
      throw new ExitError('failure', `--user ${name}: its rights can't be checked: ${failure}`);
    return status === 0;
  }
  if (!(await may('-x', dirname(data))))
    throw refusal(
      `${dirname(data)} is missing or closed to this user; choose another data folder, such as ` +
        '--data /var/lib/bellwether',
    );
  for (const file of files)
    if (!(await may('-r', file)))
      throw refusal(`this user can't read ${file}; move it, or change its permissions`);
  const isUsed = existsSync(data) && readdirSync(data).length > 0;
  if (isUsed && statSync(data).uid !== Number(user.uid))
    throw refusal(
      `${data} belongs to another user; stop its agent, then run: chown -R ${name}: ${data}`,
    );
  return user;
}

/** For a folder that `checkUser` accepted. Links inside it are not followed. */
export async function giveFolder({ uid, gid }: ServiceUser, data: string): Promise<void> {
  await runExecutable('chown', ['-R', `${uid}:${gid}`, `${data}/`]);
}
