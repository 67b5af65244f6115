/** The released commits, and their programs. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

/** The releases that run beside this one. */
export const releasedCommits = { '0.7.0': 'e37d2945' } as const;

/** Builds the commit unless it is cached, and returns the path of its program. */
export function programOfCommit(commit: string): string {
  const script = join(import.meta.dirname, '../../scripts/build-release');
  return execFileSync(script, [commit], { encoding: 'utf8' }).trim();
}
