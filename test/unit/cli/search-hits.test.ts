import { expect, test } from 'vitest';
import { hitsText } from '../../../src/cli/commands/search.ts';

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
