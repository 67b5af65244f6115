/** Every recording of names gives their versions, holds, keys and public roots. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readNameKey } from '../../src/content/ipns/records.ts';
import type { Command } from '../../src/wire/command.ts';
import type { AuthorityPair } from '../../src/wire/enrolment.ts';
import { useNodes } from '../unit/pinset/names/cluster.ts';
import { asMaster } from '../unit/pinset/names/masters.ts';
import { readJson } from './readers.ts';
import { recordedCids } from './recorded-names.ts';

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
  expect([await pinnedOf(second, own), rows()]).toEqual([
    [own],
    [`$bw/public/${own}`, '$bw/vault'],
  ]);
});
