/** The switch that keeps V8's flags as they are. */
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { setFirstHeapFlags, setHeapFlag } from '../../../src/system/heap-flags.ts';

const { flags } = vi.hoisted(() => ({ flags: [] as string[] }));
vi.mock('node:v8', () => ({ setFlagsFromString: (flag: string) => flags.push(flag) }));

test.each([
  ['', ['--memory-protection-keys', '--semi-space-growth-factor=1', '--later']],
  ['off', ['--expose-gc']],
])('with BELLWETHER_HEAP_TUNING=%s the flags are %j', (value, expected) => {
  vi.stubEnv('BELLWETHER_HEAP_TUNING', value);
  process.execArgv.push('--no-memory-protection-keys');
  setFirstHeapFlags();
  process.execArgv.pop();
  setHeapFlag('--later');
  vi.unstubAllEnvs();
  expect(flags.splice(0)).toEqual(expected);
});

test('no other file sets a flag', () => {
  const cwd = join(import.meta.dirname, '../../../src');
  const setting = globSync('**/*.ts', { cwd }).filter((path) =>
    readFileSync(join(cwd, path), 'utf8').includes('setFlagsFromString'),
  );
  expect(setting).toEqual(['system/heap-flags.ts']);
});

test.runIf(process.platform === 'linux' && process.arch === 'x64')(
  "an agent's threads accept Node's compiled code, and use no protection key",
  () => {
    const node = (...args: string[]) => execFileSync(process.execPath, args, { encoding: 'utf8' });
    const file = join(import.meta.dirname, '../../../src/system/heap-flags.ts');
    const report = `
      const maps = require('fs').readFileSync('/proc/self/smaps', 'utf8');
      console.log(require('v8').cachedDataVersionTag() + ' ' + /ProtectionKey: +[1-9]/.test(maps));`;
    const agent = `
      require(${JSON.stringify(file)}).setFirstHeapFlags();
      new worker_threads.Worker(${JSON.stringify(report)}, { eval: true, execArgv: [] });`;
    const [usualTag] = node('-e', report).split(' ');
    expect(node('--no-memory-protection-keys', '-e', agent)).toBe(`${usualTag} false\n`);
  },
);
