import { expect, test } from 'vitest';
import type { IndexingReport } from '#api/client/index.ts';
import { hitsText, indexingText } from '#cli/commands/search.ts';

test('a snippet is printed without its joiners, and cannot control the terminal', () => {
  const file = { cid: 'C', path: '', name: 'a', pinName: 'a', mediaType: null };
  const hit = { ...file, score: 1, marks: [], snippet: 'می\u200cخواهم \x1b[2J' };
  expect(hitsText([hit])).toBe('1. a\n   C\n   میخواهم ?[2J\n');
});

test('a hit in a name says so', () => {
  const file = { cid: 'C', path: 'a', name: 'a', pinName: 'dist', mediaType: null };
  const hit = { ...file, inName: 'site', score: 1, marks: [], snippet: '' };
  expect(hitsText([hit])).toBe('1. a  in @site\n   C/a\n');
});

test('index status counts the current versions, and names a file by its name', () => {
  const report = {
    indexed: 66,
    failed: 3,
    withoutText: 0,
    partlyRead: 0,
    pending: 0,
    embedder: {},
    failures: [{ cid: 'bafy', inName: 'work', path: 'a.pdf', error: 'damaged' }],
    retrying: [],
    filesWithoutText: [],
    filesPartlyRead: [],
    totals: { files: 19, bytes: 0, graph: {}, collections: [], unusable: { rows: [] } },
  } as unknown as IndexingReport;
  expect(indexingText(report, 100)).toMatch(
    /^19 files indexed \(66 with earlier versions\), 1 failed.*@work\/a.pdf +damaged/s,
  );
  expect(indexingText(report, 1)).toContain('3 failed');
});
