import { existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { demoPartsOf } from '#cli/demo/content.ts';
import { lockDemo, prepareWorkspace } from '#cli/demo/workspace.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-place-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const lockFile = () => join(folder, `bellwether-demo-${process.getuid?.()}.lock`);

test('a second demo names the process of the first', () => {
  const unlock = lockDemo(folder);
  expect(() => lockDemo(folder)).toThrow(`a demo is already running as process ${process.pid}`);
  unlock();
  lockDemo(folder)();
  expect(readdirSync(folder)).toEqual([]);
});

test.each([
  ['a process that is gone', '4194305 1'],
  ['a process that is another one by now', `${process.pid} 1`],
  ['noise', 'noise'],
  ['nothing', ''],
])('a lock of %s counts for nothing', (_, text) => {
  writeFileSync(lockFile(), text);
  lockDemo(folder)();
  expect(existsSync(lockFile())).toBe(false);
});

const five = ['leecher-1', 'master-1', 'master-2', 'worker-1', 'worker-2'];
const files = [...five, ...five.map((name) => `${name}.yaml`)].sort();

test('a place has ten different ports, five certified folders and the timing; it leaves only what is kept', async () => {
  const place = await prepareWorkspace({ keep: null, bytes: 1, usualPorts: false, daemons: false });
  const ports = place.plans.flatMap(({ httpPort, meshPort }) => [httpPort, meshPort]);
  expect(new Set(ports).size).toBe(10);
  expect(readdirSync(place.folder).sort()).toEqual(files);
  expect(readdirSync(join(place.folder, 'leecher-1'))).toContain('certificate.jwt');
  expect(readdirSync(join(place.folder, 'leecher-1'))).not.toContain('authority.key');
  place.leave();
  expect(existsSync(place.folder)).toBe(false);
  const keep = join(folder, 'kept');
  const kept = await prepareWorkspace({ keep, bytes: 1, usualPorts: false, daemons: false });
  kept.leave();
  expect(readdirSync(keep).sort()).toEqual(files);
});

test('without room on the disk it says how much is wanted, and leaves nothing', async () => {
  const before = readdirSync(tmpdir()).filter((name) => name.startsWith('bellwether-demo-'));
  const wish = { keep: null, bytes: 1e18, usualPorts: false, daemons: false };
  await expect(prepareWorkspace(wish)).rejects.toThrow(/not enough space in .*3000.0 PB wanted/);
  const after = readdirSync(tmpdir()).filter((name) => name.startsWith('bellwether-demo-'));
  expect(after.filter((name) => !before.includes(name))).toEqual([]);
});

test('a folder that cannot be made is named', async () => {
  const keep = join(folder, 'file/below');
  writeFileSync(join(folder, 'file'), '');
  await expect(
    prepareWorkspace({ keep, bytes: 1, usualPorts: false, daemons: false }),
  ).rejects.toThrow('file');
});

test('a small folder becomes a pin per entry, a large one a single pin', async () => {
  const said: string[] = [];
  const io = { err: (text: string) => void said.push(text) };
  symlinkSync('f0', join(folder, 'link'));
  for (let i = 0; i < 3; i++) writeFileSync(join(folder, `f${i}`), 'x');
  expect((await demoPartsOf(folder, io)).map(({ name }) => name)).toEqual(['f0', 'f1', 'f2']);
  expect(said).toEqual([expect.stringContaining('left out link')]);
  for (let i = 3; i < 20; i++) writeFileSync(join(folder, `f${i}`), 'x');
  const parts = await demoPartsOf(folder, io);
  expect(parts.map(({ tree }) => tree.files)).toEqual([20]);
  expect((await demoPartsOf(join(folder, 'f1'), io)).map(({ name }) => name)).toEqual(['f1']);
  await expect(demoPartsOf(join(folder, 'nowhere'), io)).rejects.toThrow('no such file or folder');
});
