/** The user's home folder. A user in a container may have none, so it is looked up on demand. */
import { homedir } from 'node:os';
import { join } from 'node:path';
import { AgentError } from '../error.ts';

type Env = Readonly<Record<string, string | undefined>>;

export function homeFolder(env: Env): string | null {
  try {
    return env.HOME || homedir() || null;
  } catch {
    return null; // neither $HOME nor an entry in /etc/passwd
  }
}

/** The folder for downloads. `fallback` stands in for the home of a user who has none. */
export const cacheFolder = (env: Env, fallback: string): string =>
  join(env.XDG_CACHE_HOME || join(homeFolder(env) ?? fallback, '.cache'), 'bellwether');

/** Expands a leading `~` or `~/` where no shell has: in a file, a variable, or after `--data=`. */
export function expandHome(path: string, env: Env): string {
  if (path !== '~' && !path.startsWith('~/')) return path;
  const home = homeFolder(env);
  if (home !== null) return `${home}${path.slice(1)}`;
  throw new AgentError(
    'bad-request',
    `${path}: this user has no home folder; set HOME, or give a path without ~`,
  );
}
