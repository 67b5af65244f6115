/** Every recording of a share and of a token for one name is read. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Command } from '#base/wire/cluster/command.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { createShareFinder } from '#files/publish/shares/shared-content.ts';
import { createTestAgent } from '../unit/api/http/test-agent.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

interface Recording {
  readonly root: string;
  readonly cid: string;
  readonly createdAtMs: number;
  readonly secret: string;
  readonly token: string;
  readonly commands: readonly Command[];
  readonly chunks: readonly string[];
}

const folder = join(import.meta.dirname, '../fixtures/formats');
const recordings = globSync('shares-*', { cwd: folder });

test('some are recorded', () => {
  expect(recordings.length).toBeGreaterThan(0);
});

test.each(recordings)('%s opens from its log and from its snapshot', async (name) => {
  const recording = readJson(join(folder, name, 'shares.json')) as Recording;
  const { root, cid, createdAtMs, secret, token, commands, chunks } = recording;
  const replayed = createBench();
  const restored = createBench();
  for (const command of commands) replayed.run(command);
  restored.catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  for (const bench of [replayed, restored]) {
    const agent = createTestAgent({ bench });
    agent.reachedWallMs = () => createdAtMs;
    const found = await createShareFinder(agent, () => expect.unreachable())(secret);
    expect(found?.share).toMatchObject({ cid, sourceCid: root, name: 'a.txt', isFolder: false });
    const held = queries['holds.get'](bench.db, { cids: [cid, root] });
    expect(held).toMatchObject([{ shares: 1 }, { shares: 1 }]);
    expect(await agent.access.tokens.verify(token, false)).toMatchObject({ only: 'app' });
  }
});
