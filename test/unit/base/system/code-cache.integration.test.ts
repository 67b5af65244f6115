/** The cache of a script's compiled code, with real files and V8's own checks. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execaSync } from 'execa';
import { expect, onTestFinished, test } from 'vitest';

const loader = new URL('../../../../src/base/system/code-cache.ts', import.meta.url).href;
const scriptOf = (word: string) => `(function (module) { module.exports.say = () => '${word}'; })`;

/** V8 remembers a source that it has compiled, so each start is a process of its own. */
function setUp() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-code-cache-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'script.mjs');
  const shipped = join(dir, 'cache/name.bin');
  writeFileSync(file, scriptOf('one'));
  mkdirSync(join(dir, 'cache'));
  function start(then = '', flags: string[] = []) {
    const code = `import { compileScript } from '${loader}';
      const script = compileScript(new URL('${pathToFileURL(file)}'), 'name');
      console.log(script.run().say(), script.isCached ? 'cached' : 'compiled');
      ${then}`;
    return execaSync(process.execPath, [...flags, '--input-type=module', '-e', code]).stdout;
  }
  expect(start('script.save(script.shippedPath)')).toBe('one compiled');
  return { dir, file, shipped, start };
}

test('the shipped cache is used, but not for another source of the same length', () => {
  const { file, start } = setUp();
  expect(start()).toBe('one cached');
  writeFileSync(file, scriptOf('two'));
  expect(start()).toBe('two compiled');
});

test('a damaged or empty cache is ignored', () => {
  const { shipped, start } = setUp();
  const whole = readFileSync(shipped);
  for (const damaged of [Buffer.from(whole).fill(0xff, 64), Buffer.alloc(0)]) {
    writeFileSync(shipped, damaged);
    expect(start()).toBe('one compiled');
  }
});

test('a V8 that the shipped cache does not fit writes its own, and uses it next time', () => {
  const { shipped, start } = setUp();
  const before = readFileSync(shipped);
  expect(start('script.saveIfMissing()', ['--expose-gc'])).toBe('one compiled');
  expect(start('script.saveIfMissing()', ['--expose-gc'])).toBe('one cached');
  expect(readFileSync(shipped)).toEqual(before);
});

test('a bundle without the folder for caches writes none', () => {
  const { dir, start } = setUp();
  rmSync(join(dir, 'cache'), { recursive: true });
  expect(start('script.saveIfMissing()')).toBe('one compiled');
  expect(readdirSync(dir)).toEqual(['script.mjs']);
});
