/**
 * Asks git which entries of a folder it would add. Only git knows all that decides this: the
 * `.gitignore` files above and below, the user's own patterns, and what is tracked all the same.
 */
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, posix, relative, resolve } from 'node:path';
import { type RunResult, tryRun } from '#base/system/run.ts';
import { ExitError } from '../exit-code.ts';

const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];

/** Near the longest string that Node can hold. */
const outputBytesMax = 500_000_000;

type Git = (...args: string[]) => Promise<RunResult>;

/**
 * Runs git without the variables that name a repository. A hook inherits them, and git would then
 * take the folder for the top of that repository, and read no `.gitignore` above it.
 */
async function openGit(): Promise<Git> {
  const { stdout } = await tryRun('git', ['rev-parse', '--local-env-vars']);
  const local = stdout.split('\n').filter((name) => /^GIT_(?!CONFIG_)/.test(name));
  const env = { ...Object.fromEntries(local.map((name) => [name, undefined])), LC_ALL: 'C' };
  // A repository's configuration could otherwise start a program.
  return (...args) => tryRun('git', ['-c', 'core.fsmonitor=', ...args], { env, outputBytesMax });
}

/** The options for a work tree around the folder that only the environment ties to a repository. */
function detachedTreeOf(folder: string): string[] | null {
  const { GIT_DIR: repository, GIT_WORK_TREE: tree } = process.env;
  if (!repository || !tree || /^\.\.(\/|$)/.test(relative(tree, folder))) return null;
  return ['--git-dir', resolve(repository), '--work-tree', resolve(tree)];
}

/** Outside a repository an empty one stands in, so that the ignore files still count. */
async function listWithoutRepository(git: Git, folder: string): Promise<RunResult> {
  const detached = detachedTreeOf(folder);
  if (detached !== null) return git('-C', folder, ...detached, ...listing);
  const empty = await mkdtemp(join(tmpdir(), 'bellwether-git-'));
  try {
    await git('init', '--bare', '--template=', empty);
    return await git('-C', folder, '--git-dir', empty, '--work-tree', '.', ...listing);
  } finally {
    await rm(empty, { recursive: true, force: true });
  }
}

async function pathsIn(git: Git, folder: string): Promise<string[]> {
  const first = await git('-C', folder, ...listing);
  const isOutside = first.stderr.includes('not a git repository');
  const { stdout, stderr, failure, code } = isOutside
    ? await listWithoutRepository(git, folder)
    : first;
  if (code === 'ENOENT')
    throw new ExitError('usage', '--gitignore needs git, which is not on PATH');
  if (failure !== null)
    throw new ExitError('failure', `--gitignore: ${stderr.split('\n')[0] || failure}`);
  return stdout.split('\0').filter(Boolean);
}

/** Returns whether git would add the file at a path, or anything in the folder there. */
export async function gitFilterOf(top: string): Promise<(path: string) => boolean> {
  const git = await openGit();
  const included = new Set<string>();
  async function addBelow(below: string): Promise<void> {
    for (const listed of await pathsIn(git, join(top, below))) {
      const path = posix.join(below, listed).replace(/\/$/, '');
      // On macOS git composes the characters of a name, and the file system may not.
      let at = path.normalize();
      for (; at !== '.' && !included.has(at); at = posix.dirname(at)) included.add(at);
      // git lists a submodule or a repository inside this one, but not its files.
      if (path !== below && existsSync(join(top, path, '.git'))) await addBelow(path);
    }
  }
  // The listing that follows says what is wrong with any other path.
  if (existsSync(`${top}/`)) await addBelow('.');
  return (path) => included.has(path.normalize());
}
