/** The released commits, and their programs. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

/** Release 0.2.0 reports its version as 0.1.0. */
export const releasedCommits = {
  '0.1.0': '913e821',
  '0.2.0': '2dd68d22',
  '0.3.0': 'b188ba50',
  '0.4.0': '27eccfe7',
  '0.5.0': 'd455cfe3',
  '0.6.0': '9d01df4c',
  '0.7.0': 'e37d2945',
} as const;

export type Released = keyof typeof releasedCommits;

/** Builds the commit unless it is cached, and returns the path of its program. */
export function programOfCommit(commit: string): string {
  const script = join(import.meta.dirname, '../../scripts/build-release');
  return execFileSync(script, [commit], { encoding: 'utf8' }).trim();
}
