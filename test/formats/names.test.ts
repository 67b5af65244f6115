/** Every recording of names gives their versions, holds, keys and public roots. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import { namesFind } from '#cluster/catalog/names/names.ts';
import { readNameKey } from '#content/ipns/records.ts';
import { fallbackVersionOf, versionMadeBy } from '#files/names/rules.ts';
import { useNodes } from '../unit/files/names/cluster.ts';
import { asMaster } from '../unit/files/names/masters.ts';
import { readJson } from './readers.ts';
import { editedCids, recordedCids } from './recorded-names.ts';

const nodeOf = useNodes();
const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('names-*', { cwd: folder });

test('some names are recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

test.each(recordings)('%s opens completely', async (recording) => {
  const { authority, commands } = readJson(join(folder, recording, 'names.json')) as {
    authority: AuthorityPair;
    commands: Command[];
  };
  const { first, second, own } = recordedCids;
  const node = nodeOf();
  const { bench, call, history, verified, pinnedOf, rows } = node;
  expect(commands.filter((command) => !bench.run(command).ok)).toEqual([]);
  asMaster(node, authority);
  const { secret } = (await call('GET', '/v1/names/site/key')).body;
  const { id } = await readNameKey(Buffer.from(secret, 'base64'));
  expect((await call('GET', '/v1/names')).body.names).toMatchObject([
    { name: 'site', cid: second, ipns: id, public: true, domain: 'example.org', keep: 1 },
    { name: 'theirs', cid: own, public: false, follows: '/ipns/example.net' },
  ]);
  expect(await history('site')).toMatchObject([{ cid: second }, { cid: first, pin: 'name' }]);
  expect((await call('GET', '/v1/public')).body.pins).toMatchObject([{ cid: own }]);
  verified.add(second);
  expect(await pinnedOf(first, second, own)).toEqual([second, own]);
  for (const name of ['site', 'theirs']) await call('DELETE', `/v1/names/${name}`);
  expect([await pinnedOf(second, own), rows()]).toEqual([[own], ['$bw/vault']]);
});

test.each([
  ['names-1', { domains: ['example.org'], listing: true, previousFilesMs: 0 }, null],
  ['names-2', { domains: ['example.org', 'www.example.org'], listing: false }, recordedCids.first],
])("%s has its site's settings", async (recording, settings, fallback) => {
  const { commands } = readJson(join(folder, recording, 'names.json')) as { commands: Command[] };
  const { bench, call } = nodeOf();
  for (const command of commands) bench.run(command);
  expect((await call('GET', '/v1/names/site')).body).toMatchObject(settings);
  const found = present(namesFind(bench.db, { id: settings.domains.at(-1) ?? '' }), 'the name');
  expect(fallbackVersionOf(found, found.versions[0].atMs)).toBe(fallback);
});

test('names-3 knows the request and the idempotency key of a move', () => {
  const { commands } = readJson(join(folder, 'names-3/names.json')) as { commands: Command[] };
  const { bench } = nodeOf();
  for (const command of commands) bench.run(command);
  const found = present(namesFind(bench.db, { id: 'site' }), 'the name');
  expect(versionMadeBy(found, { request: 'request', key: 'key' })?.cid).toBe(recordedCids.second);
  expect(() => versionMadeBy(found, { request: 'other', key: 'key' })).toThrow('another request');
});

test('names-4 has a run of edits with its step, and what was published', async () => {
  const { bench, history, verified, pinnedOf } = nodeOf();
  for (const file of ['names.json', 'edits.json']) {
    const { commands } = readJson(join(folder, 'names-4', file)) as { commands: Command[] };
    expect(commands.filter((command) => !bench.run(command).ok)).toEqual([]);
  }
  const [first, step, afterLoss, , last] = editedCids;
  const found = present(namesFind(bench.db, { id: 'draft' }), 'the name');
  expect(found.settings.published).toEqual({ cid: last, path: `/ipfs/${last}` });
  expect(found.versions[0]).toMatchObject({ cid: last, edit: 'last', awaitsIndexing: true });
  expect(await history('draft')).toMatchObject([{ cid: last }, { cid: step }]);
  verified.add(present(last, 'the last state'));
  // Search still waits for the first state, and for the one after the loss.
  expect(await pinnedOf(...editedCids)).toEqual([first, step, afterLoss, last]);
});
