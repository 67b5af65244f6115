/** The test write that finds a hanging or failing disk under a resting node. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDiskPulse, pulseFileIn } from '#cluster/replica/disk-pulse.ts';

function start(write: () => Promise<void>, isNeeded = true) {
  let writes = 0;
  const counted = () => {
    writes += 1;
    return write();
  };
  const pulse = createDiskPulse({ write: counted, close: () => undefined }, () => isNeeded);
  async function pass(seconds: number) {
    for (let i = 0; i < seconds; i++) {
      pulse.tick();
      await new Promise(setImmediate);
    }
    return pulse.trouble();
  }
  return { pass, writes: () => writes };
}

test('a disk that works gets one write in ten seconds, and none without a vote', async () => {
  const voter = start(async () => undefined);
  const leecher = start(async () => undefined, false);
  expect([await voter.pass(60), await leecher.pass(60)]).toEqual([null, null]);
  expect([voter.writes(), leecher.writes()]).toEqual([6, 0]);
});

test('a write that hangs is reported after ten seconds, until it ends', async () => {
  const hanging = Promise.withResolvers<void>();
  const { pass, writes } = start(() => hanging.promise);
  expect(await pass(19)).toBeNull();
  expect(await pass(1)).toBe('has hung for over 10 s');
  expect([await pass(60), writes()]).toEqual(['has hung for over 10 s', 1]);
  hanging.resolve();
  expect(await pass(1)).toBeNull();
});

test.each([
  ['EIO', 'fails every write with EIO'],
  ['EROFS', 'fails every write with EROFS'],
  ['ENOSPC', 'fails every write with ENOSPC'],
  ['EMFILE', null],
])('two writes that fail with %s give %s, until one succeeds', async (code, trouble) => {
  let isBroken = true;
  const { pass } = start(async () => {
    if (isBroken) throw Object.assign(new Error(code), { code });
  });
  expect([await pass(10), await pass(1)]).toEqual([null, trouble]);
  isBroken = false;
  expect(await pass(1)).toBeNull();
});

test('the real file leaves nothing in its folder', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'pulse-'));
  const file = pulseFileIn(dir);
  onTestFinished(() => rmSync(dir, { recursive: true }));
  await file.write();
  await file.write();
  expect(readdirSync(dir)).toEqual([]);
  file.close();
});
