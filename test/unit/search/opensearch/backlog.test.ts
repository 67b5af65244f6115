/** Which pins OpenSearch may lack. */
import { expect, test } from 'vitest';
import { createBacklog } from '#search/opensearch/remote-index.ts';

const text = (cid: string): string => `content_metadata $bw/text/${cid}/000000/000000`;

test('a pin stays until OpenSearch has its last result, and other rows do not count', () => {
  const backlog = createBacklog(5);
  backlog.note([text('a'), text('b')], 6);
  backlog.note(['embeddings $bw/vector/a/000000/000000/000000'], 7);
  backlog.note(['embeddings own', 'content_metadata $bw/job/c'], 8);
  backlog.trim(6);
  expect(backlog.changes(8)).toEqual({ fromIndex: 6, toIndex: 8, cids: ['a'] });
  expect(backlog.lastIndex()).toBe(7);
});

test('it does not claim to know changes that it has dropped', () => {
  const backlog = createBacklog(0);
  backlog.note(null, 3);
  backlog.trim(2);
  expect(backlog.changes(3).fromIndex).toBe(3);
  backlog.note(
    Array.from({ length: 50_001 }, (_, at) => text(`${at}`)),
    4,
  );
  expect(backlog.changes(4)).toEqual({ fromIndex: 4, toIndex: 4, cids: [] });
});
