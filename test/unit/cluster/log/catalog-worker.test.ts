import { expect, test, vi } from 'vitest';
import { type Command, decodeResult, encodeEnvelope } from '#base/wire/cluster/command.ts';
import { chainStart, type Entry, makeEntry } from '#base/wire/cluster/entry.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { epoch, withFolder } from './log-fixture.ts';

/**
 * Where SQLite puts temporary files: a folder that looks writable to root and takes none, as a full
 * /tmp. It is read once in a process, hence before anything is imported.
 */
vi.hoisted(() => {
  process.env.SQLITE_TMPDIR = '/proc';
});

const session = 'a'.repeat(32);

function entriesOf(commands: readonly Command[]): Entry[] {
  let previousHash = chainStart;
  return commands.map((command, seq) => {
    const data = encodeEnvelope({ v: 1, session, seq, atMs: 5, idempotency: null, command });
    const index = seq + 1;
    const entry = makeEntry({ previousHash, epoch, index, term: 1, kind: 'command', data });
    previousHash = entry.hash;
    return entry;
  });
}

test('a batch that changes much needs no room for temporary files', () =>
  withFolder(async (dir) => {
    const put = (text: string): Command => ({
      type: 'batch',
      commands: Array.from({ length: 100 }, (_, i) => ({
        type: 'index.put',
        index: 'peer_lists',
        key: `key-${i}`,
        expectedVersion: null,
        value: { text: text.repeat(3000) },
      })),
    });
    const store = await openCatalogStore({ dir, log: { startIndex: () => 0, lastIndex: () => 3 } });
    const [opened, first, second] = entriesOf([
      { type: 'session.open', node: 'node-1' },
      put('a'),
      put('b'),
    ]) as [Entry, Entry, Entry];
    await store.apply([opened, first]);
    const [applied] = await store.apply([second]);
    expect(decodeResult(applied?.result ?? Buffer.alloc(0))).toMatchObject({ ok: true });
    await store.close();
  }));
