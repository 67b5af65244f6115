/**
 * Divides the stages of `.ci/run` and `.ci/long` among the jobs of the workflows. It asks those
 * scripts for their stages, so a new stage gets a job without a change here.
 * `node .github/jobs.ts gate|nightly` prints the jobs as JSON, for a workflow's matrix.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

export interface Job {
  readonly name: string;
  readonly command: string;
}

const root = join(import.meta.dirname, '..');
/** A job has about this many mutants. Even at 20 s each, they fit its limit of three hours. */
const mutantsPerJob = 300;

const outputOf = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd: root, encoding: 'utf8' });

/** The stage `agents` takes about half of the gate's time, so it has a job to itself. */
export function gateJobs(): Job[] {
  const stages = outputOf('.ci/run', '--list').match(/^\S+/gm) ?? [];
  const others = stages.filter((stage) => stage !== 'agents');
  return [
    { name: 'agents', command: '.ci/run daemons-build agents' },
    { name: 'other stages', command: `.ci/run ${others.join(' ')}` },
  ];
}

/** The stage `mutants`, in parts that keep the mutants of each file together. */
function mutantJobs(): Job[] {
  const list = outputOf(process.execPath, 'scripts/mutate.mjs', '--list');
  const fileOfEach: readonly string[] = list.match(/(?<=^\d+ )[^:]+/gm) ?? [];
  const partOf = (file: string): number => Math.floor(fileOfEach.indexOf(file) / mutantsPerJob);
  return [...Map.groupBy(new Set(fileOfEach), partOf).values()].map((files, at) => ({
    name: `mutants ${at + 1}`,
    command: `.ci/long setup && node scripts/mutate.mjs ${files.join(' ')}`,
  }));
}

export function nightlyJobs(): Job[] {
  const [, stages] = /^Without arguments: (.+)$/m.exec(outputOf('.ci/long', '--list')) ?? [];
  if (stages === undefined) throw new Error('.ci/long --list names no default stages');
  return stages
    .split(' ')
    .flatMap((name) => (name === 'mutants' ? mutantJobs() : { name, command: `.ci/long ${name}` }));
}

if (import.meta.main) {
  const workflow = process.argv[2];
  if (workflow !== 'gate' && workflow !== 'nightly') throw new Error('usage: jobs.ts gate|nightly');
  console.log(JSON.stringify(workflow === 'gate' ? gateJobs() : nightlyJobs()));
}
