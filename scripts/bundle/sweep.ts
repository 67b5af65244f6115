/**
 * Takes away what earlier builds left. A running agent reads some files of its build only when it
 * needs them, so while any runs several builds stay; where that can't be seen, the one before does.
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { findProcesses } from '#daemons/proc.ts';

/** Whether an agent runs on this machine, of whatever build. */
export async function agentRuns(): Promise<boolean> {
  const isAgent = (argv: readonly string[]): boolean =>
    /bellwether(\.mjs)? (agent|join) /.test(`${argv.join(' ')} `);
  return (await findProcesses(isAgent)).length > 0;
}

/** Builds that stay while an agent runs, which may have been started by any of them. */
const runningMax = 10;

/** What every build writes under the same name, beside the bundler's files. */
const shared = [
  'cache',
  'client',
  'components.cdx.json',
  'THIRD_PARTY_NOTICES',
  'node_modules',
  'web',
];

/** `there`: files of before the build; `built`: those that it made; names in `folder`, sorted. */
export function sweep(
  folder: string,
  there: readonly string[],
  built: readonly string[],
  runs: boolean,
): void {
  const list = join(folder, 'builds.json');
  const listed: unknown = existsSync(list) ? JSON.parse(readFileSync(list, 'utf8')) : null;
  // Newest first.
  const known = Array.isArray(listed) ? (listed as (readonly string[])[]) : [there];
  const others = known.filter((names) => names.join() !== built.join());
  const builds = [built, ...others].slice(0, runs ? runningMax : 2);
  const kept = new Set([...builds.flat(), basename(list), ...shared]);
  for (const name of readdirSync(folder))
    if (!kept.has(name)) rmSync(join(folder, name), { recursive: true });
  writeFileSync(list, JSON.stringify(builds));
  // `npm pack` takes only this build.
  const earlier = builds.flat().filter((name) => !built.includes(name) && !shared.includes(name));
  const ignored = new Set([basename(list), ...earlier]);
  writeFileSync(join(folder, '.npmignore'), [...ignored].map((name) => `/${name}\n`).join(''));
}
