/** The indexer with one assigned job, on a catalog that only records what is proposed. */
import { expect, onTestFinished, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Listing } from '#content/api.ts';
import { createIndexer, type IndexerDeps } from '#search/jobs/indexer.ts';

interface Written {
  readonly type: string;
  readonly key: string;
  readonly value?: Record<string, unknown>;
}

const files: Listing[] = Array.from({ length: 100 }, (_, i) => ({
  path: `${i}`,
  type: 'file',
  bytes: 1,
}));

function open({ ls = async () => files, isRemoved = false, batchesThatFit = Infinity } = {}) {
  const job = {
    key: '$bw/job/cid',
    version: 1,
    value: { stage: 'text', node: 'self', term: 1, attempts: 0, cursor: null },
  };
  const batches: Written[][] = [];
  const isFull = (): boolean => batches.length >= batchesThatFit;
  const ended = Promise.withResolvers<void>();
  const text = {
    mediaType: 'text/plain',
    sections: ['x'.repeat(100_000)],
    links: [],
    error: null,
    whyNoText: null,
  };
  const indexer = createIndexer({
    self: 'self',
    reader: {
      counts: async () => ({ job: 1 }),
      list: async (kind: string) => ({ entries: kind === 'job' ? [job] : [], next: null }),
      query: async () => ({ pins: [], next: null }),
      rows: async (kind: string) => (kind === 'layer' ? [] : [job]),
      keys: async () => ({ keys: [], next: null }),
      pins: async () => [isRemoved ? null : { name: 'pin', allocation: { peers: [] } }],
    },
    content: { ls, held: async () => [] },
    extractor: { extract: async () => text },
    embedder: { model: null },
    room: {
      whyWaiting: async () => (isFull() ? 'full' : null),
      take: async () => (isFull() ? 'refused' : 'granted'),
    },
    mayLayer: false,
    packStore: { write: async () => 'pack' },
    isPaused: () => false,
    wallMs: () => 0,
    propose: async ({ commands }: { commands: Written[] }) => ({
      ok: true,
      index: batches.push(commands),
    }),
    onChange: ended.resolve,
  } as unknown as IndexerDeps);
  onTestFinished(indexer.stop);
  async function run(): Promise<string[]> {
    await indexer.round();
    await ended.promise;
    return batches.flat().map(({ type, key }) => `${type} ${key}`);
  }
  return { batches, run };
}

test('a DAG that is too large is recorded as failed, and is not queued again', async () => {
  const { batches, run } = open({ ls: () => Promise.reject(new AgentError('too-large', 'huge')) });
  expect(await run()).toEqual([
    'index.rm $bw/job/cid',
    'index.put $bw/pin/cid',
    'index.put $bw/failed/cid/000000',
  ]);
  expect(batches[0]?.slice(1)).toMatchObject([
    { value: { hasText: true } },
    { value: { error: 'huge' } },
  ]);
});

test('a running job stops at the disk reserve, and stays assigned', async () => {
  const { batches, run } = open({ batchesThatFit: 3 });
  expect(await run()).not.toContain('index.rm $bw/job/cid');
  expect(batches).toHaveLength(3);
});

test('the rows of a removed pin are deleted although a disk is near its reserve', async () => {
  const { run } = open({ isRemoved: true, batchesThatFit: 0 });
  expect(await run()).toEqual(['index.rm $bw/job/cid', 'index.rm $bw/pin/cid']);
});
