/** Which kubos the agent syncs itself, and which it refuses new copies. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createKuboSync } from '#content/stores/kubo/kubo-sync.ts';
import type { RepoFiles } from '#content/stores/kubo/repo-files.ts';
import type { Json } from '#daemons/kubo/json-paths.ts';

const here = 'http://127.0.0.1:5001';
const elsewhere = 'http://kubo.example:5001';
const flatfs = (sync: boolean): Json => ({
  type: 'mount',
  mounts: [{ type: 'measure', child: { type: 'flatfs', sync } }, { type: 'levelds' }],
});

function open(url: string, Spec: Json, folder: string | null = null) {
  const calls: ({ folder: string | null } & PromiseWithResolvers<void>)[] = [];
  const endpoint = { url, authorization: null, tls: null };
  const disk = createKuboSync(
    {
      link: () => ({ state: 'up', endpoint, hasPeers: false, ownsRepo: false }),
      restarted: async () => undefined,
      assertUp: () => undefined,
      config: async () => Spec && { Datastore: { Spec } },
      files: async () => (folder === null ? null : ({ folder } as RepoFiles)),
    } as Parameters<typeof createKuboSync>[0],
    (synced) => {
      const call = { folder: synced, ...Promise.withResolvers<void>() };
      calls.push(call);
      return call.promise;
    },
  );
  return { disk, calls };
}

test.each([
  [here, flatfs(true)],
  [elsewhere, flatfs(true)],
  [elsewhere, { type: 'pebbleds' }],
])('the kubo at %s with %j needs no help', async (url, spec) => {
  const { disk, calls } = open(url, spec);
  await disk.sync();
  expect(calls).toEqual([]);
});

test.each([
  [flatfs(false), '/repo/blocks'],
  [flatfs(false), null],
  [null, null],
])(
  'a kubo here with %j and the folder %s is synced, and a failure counts',
  async (spec, folder) => {
    const { disk, calls } = open(here, spec, folder);
    const syncing = disk.sync();
    await nextTurn();
    expect(calls).toMatchObject([{ folder }]);
    calls[0]?.reject(new Error('input/output error'));
    await expect(syncing).rejects.toThrow('input/output error');
  },
);

test('callers that come during a sync wait for the next, and share it', async () => {
  const { disk, calls } = open(here, flatfs(false));
  const done: string[] = [];
  for (const name of ['a', 'b', 'c']) {
    void disk.sync().then(() => done.push(name));
    await nextTurn();
  }
  calls[0]?.resolve();
  await nextTurn();
  expect(done).toEqual(['a']);
  calls[1]?.resolve();
  await nextTurn();
  expect([done, calls.length]).toEqual([['a', 'b', 'c'], 2]);
});

test.each([
  [flatfs(false), 'set "sync": true for flatfs'],
  [null, 'config/show'],
])('a kubo on another machine with %j is refused with the remedy', async (spec, remedy) => {
  const { disk } = open(elsewhere, spec);
  await expect(disk.assertPossible()).rejects.toThrow(remedy);
  await expect(disk.sync()).rejects.toThrow(remedy);
});
