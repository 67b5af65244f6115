/** Runs git and npm for an update: without a shell, without questions, and with a time limit. */
import { delimiter, dirname, join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { type RunOptions, tryRun } from '#base/system/run.ts';

const buildMsMax: Ms = 30 * 60_000;

async function tool(program: string, args: readonly string[], how: RunOptions): Promise<string> {
  const { stdout, stderr, failure, code, status } = await tryRun(program, args, how);
  if (failure === null) return stdout;
  if (code === 'ENOENT') throw new Error(`this source needs ${program}, which is not on the PATH`);
  if (status === null) throw new Error(failure);
  // Both end with general advice, so the last line alone does not name the cause.
  const lines = stderr.split('\n').filter((line) => line.trim() !== '');
  throw new Error(`${program} failed: ${lines.slice(-8).join(' ').replace(/\s+/g, ' ')}`);
}

export const git = (args: readonly string[], timeoutMs: Ms): Promise<string> =>
  tool('git', args, {
    timeoutMs,
    env: { GIT_TERMINAL_PROMPT: '0', GIT_ALLOW_PROTOCOL: 'file:git:http:https:ssh', LC_ALL: 'C' },
  });

/** The cache is in `work`: a service user may have no home, and nothing would empty it there. */
export const npm = (args: readonly string[], work: string): Promise<string> =>
  tool('npm', [...args, '--ignore-scripts=false', '--loglevel=error'], {
    timeoutMs: buildMsMax,
    env: {
      PATH: `${process.env.PATH ?? ''}${delimiter}${dirname(process.execPath)}`,
      npm_config_cache: join(work, 'npm-cache'),
      npm_config_update_notifier: 'false',
    },
  });
