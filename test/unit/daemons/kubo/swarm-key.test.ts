/** The flock's key comes into a private kubo's repo and goes again; no other key is touched. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { hasOldKey, setSwarmKey } from '#daemons/kubo/kubo.ts';

const cluster = `/key/swarm/psk/1.0.0/\n/base16/\n${'ab'.repeat(32)}\n`;
const other = `/key/swarm/psk/1.0.0/\n/base16/\n${'cd'.repeat(32)}\n`;
let folder: string;
const file = (): string => join(folder, 'swarm.key');

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-swarm-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

test('the key is written once, kept, and removed when it is no longer wanted', async () => {
  await setSwarmKey(folder, cluster, true);
  expect(readFileSync(file(), 'utf8')).toBe(cluster);
  await setSwarmKey(folder, cluster, true);
  expect(readFileSync(file(), 'utf8')).toBe(cluster);
  await setSwarmKey(folder, cluster, false);
  expect(existsSync(file())).toBe(false);
  await setSwarmKey(folder, cluster, false);
});

test("a person's own key is neither overwritten nor removed", async () => {
  writeFileSync(file(), other);
  await expect(setSwarmKey(folder, cluster, true)).rejects.toThrow(
    /is not the cluster's network key/,
  );
  await setSwarmKey(folder, cluster, false);
  expect(readFileSync(file(), 'utf8')).toBe(other);
  // Also where it is the flock's, put there by hand.
  writeFileSync(file(), cluster);
  await setSwarmKey(folder, cluster, false);
  expect(readFileSync(file(), 'utf8')).toBe(cluster);
});

test('after a rotation the next key takes the place of the one that the agent wrote', async () => {
  await setSwarmKey(folder, cluster, true);
  expect([hasOldKey(folder, cluster), hasOldKey(folder, other)]).toEqual([false, true]);
  await setSwarmKey(folder, other, true);
  expect(readFileSync(file(), 'utf8')).toBe(other);
  await setSwarmKey(folder, cluster, true);
  expect(readFileSync(file(), 'utf8')).toBe(cluster);
  await setSwarmKey(folder, other, false);
  expect(existsSync(file())).toBe(false);
});

test('a key that was there before the note counts as written by the agent from its next start', async () => {
  writeFileSync(file(), cluster);
  await setSwarmKey(folder, cluster, true);
  await setSwarmKey(folder, other, true);
  expect(readFileSync(file(), 'utf8')).toBe(other);
});

test('a key that a person put in the place of ours is theirs', async () => {
  await setSwarmKey(folder, cluster, true);
  writeFileSync(file(), other);
  await expect(setSwarmKey(folder, cluster, true)).rejects.toThrow(
    /is not the cluster's network key/,
  );
});

test('an empty key, which a power cut may leave, belongs to nobody', async () => {
  for (const wanted of [true, false]) {
    writeFileSync(file(), '');
    await setSwarmKey(folder, cluster, wanted);
    expect(existsSync(file()) ? readFileSync(file(), 'utf8') : null).toBe(wanted ? cluster : null);
  }
});
