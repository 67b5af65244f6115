/** The switch that keeps V8's flags as they are. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { agentNodeFlags, setFirstHeapFlags, setHeapFlag } from '#base/system/heap-flags.ts';

const { flags } = vi.hoisted(() => ({ flags: [] as string[] }));
vi.mock('node:v8', () => ({ setFlagsFromString: (flag: string) => flags.push(flag) }));

test.each([
  ['', 'a command', ['--semi-space-growth-factor=1', '--later']],
  ['', 'an agent', ['--max-semi-space-size=16', '--max-semi-space-size=0', '--later']],
  ['off', 'a command', ['--expose-gc']],
  ['off', 'an agent', ['--expose-gc']],
])('with BELLWETHER_HEAP_TUNING=%s the flags of %s are %j', (value, what, expected) => {
  vi.stubEnv('BELLWETHER_HEAP_TUNING', value);
  const runsAgent = what === 'an agent';
  if (runsAgent) flags.push(...agentNodeFlags());
  setFirstHeapFlags(runsAgent);
  setHeapFlag('--later');
  vi.unstubAllEnvs();
  expect(flags.splice(0)).toEqual(expected);
});

test('no other file sets a flag', () => {
  const cwd = join(import.meta.dirname, '../../../../src');
  const setting = globSync('**/*.ts', { cwd }).filter((path) =>
    readFileSync(join(cwd, path), 'utf8').includes('setFlagsFromString'),
  );
  expect(setting).toEqual(['base/system/heap-flags.ts']);
});
