/** A backup file leaves its disk's reserve free. */
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import type { Client } from '#api/client/index.ts';
import { checkRoom } from '#cli/backup/file-room.ts';

const huge = 2 ** 60;

function agent({ listed = 0, old = 0, stored = huge as number | null, reserve = 0 }): Client {
  return {
    listFiles: async () => ({ bytes: listed }),
    getUsage: async () => ({ nodes: [{ bytesStored: stored }], oldVersions: { bytes: old } }),
    listSettings: async () => ({ settings: [{ key: 'content.reserveBytes', value: reserve }] }),
  } as unknown as Client;
}

const refusal = /No backup was made.*--to.*--catalog-only/;

test.each([
  { listed: huge },
  { old: huge },
  { listed: huge, stored: null },
  { listed: 1, reserve: huge },
])('%j is refused beforehand', async (sizes) => {
  await expect(checkRoom(agent(sizes), tmpdir(), tmpdir())).rejects.toThrow(refusal);
});

test.each([
  [{ listed: huge, stored: 1 }, tmpdir()],
  [{ listed: 1, reserve: huge }, null],
])('%j fits, with the agent in %s', async (sizes, data) => {
  const watched = await checkRoom(agent(sizes), tmpdir(), data);
  expect(await Array.fromAsync(watched(Readable.from([Buffer.from('a')])))).toHaveLength(1);
});

test('content of unknown size is stopped at the reserve', async () => {
  const watched = await checkRoom(agent({ reserve: huge }), tmpdir(), tmpdir());
  const backup = Readable.from([Buffer.alloc(2 ** 24)]);
  await expect(Array.fromAsync(watched(backup))).rejects.toThrow(refusal);
});
