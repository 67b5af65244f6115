// The static checks: types of src/, lint and format of all code, dead code. Prints one line per check
// and exits with code 1 if any failed. `.ci/long types` checks the types of everything else.
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const checks = [
  ['types', ['tsc']],
  ['types of the dashboard', ['tsc', '--project', 'web']],
  ['lint and format', ['biome', 'check', '--error-on-warnings', '.']],
  ['dead code', ['knip', '--no-progress']],
];
const bin = join(root, 'node_modules/.bin');
const env = { ...process.env, PATH: `${bin}:${process.env.PATH}` };

/** Resolves to null if the command succeeds, and otherwise to its output. */
const failureOf = ([command, ...args]) =>
  new Promise((resolve) => {
    execFile(join(bin, command), args, { cwd: root, env, maxBuffer: Infinity }, (error, out, err) =>
      resolve(error && (out + err || error.message)),
    );
  });

const running = checks.map(([name, words]) => [name, failureOf(words)]);
let failed = 0;
for (const [name, ended] of running) {
  const failure = await ended;
  if (failure === null) {
    console.log(`ok      ${name}`);
    continue;
  }
  failed++;
  console.log(`FAILED  ${name}\n${failure}`);
}
console.log(`${checks.length - failed} passed, ${failed} failed`);
process.exit(failed === 0 ? 0 : 1);
