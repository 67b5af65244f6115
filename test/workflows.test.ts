/** Checks that the jobs of the workflows leave out no stage and no mutant. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { gateJobs, type Job, nightlyJobs } from '../.github/jobs.ts';
import { targets } from './mutants.ts';

const read = (path: string): string => readFileSync(join(import.meta.dirname, '..', path), 'utf8');

/** The arguments that the jobs pass to this program. */
const argumentsOf = (jobs: readonly Job[], program: string): string[] =>
  jobs
    .flatMap(({ command }) => command.split(' && '))
    .filter((command) => command.startsWith(`${program} `))
    .flatMap((command) => command.slice(program.length + 1).split(' '));

test('the two jobs of the gate together run every stage of .ci/run', () => {
  const declared = read('.ci/run').match(/(?<=^stage )\S+/gm) ?? [];
  const jobs = gateJobs();
  expect(jobs).toHaveLength(2);
  expect(new Set(argumentsOf(jobs, '.ci/run'))).toEqual(new Set(['setup', ...declared]));
});

test('the nightly jobs run every default stage of .ci/long, and the mutants of every file', () => {
  const [, names = ''] = /^default_stages=\(([^)]+)\)/m.exec(read('.ci/long')) ?? [];
  const stages = names.split(/\s+/).filter((stage) => stage !== 'mutants');
  const jobs = nightlyJobs();
  expect(argumentsOf(jobs, '.ci/long').filter((stage) => stage !== 'setup')).toEqual(stages);
  const files = new Set(targets.map(({ file }) => file));
  expect(argumentsOf(jobs, 'node scripts/mutate.mjs')).toEqual([...files]);
});
