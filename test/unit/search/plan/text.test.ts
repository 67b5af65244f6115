import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { chunksOf, cut, estimateTokens } from '#search/plan/chunks.ts';
import { linkTarget } from '#search/plan/links.ts';
import { indexedTermsOf, searchable, wordsOf } from '#search/plan/words.ts';

test('pieces keep every word, fit the limit and never split a character', async () => {
  await fc.assert(
    fc.property(
      fc.string({ unit: fc.constantFrom('a', ' ', '\n', '. ', '😀'), maxLength: 300 }),
      (text) => {
        const pieces = cut(text, 21);
        const visible = (all: string) => all.replace(/\s/g, '');
        expect(visible(pieces.map((piece) => piece.text).join(''))).toBe(visible(text));
        for (const piece of pieces) {
          expect(piece.text.length).toBeLessThanOrEqual(21);
          expect(piece.text.isWellFormed() && text.startsWith(piece.text, piece.start)).toBe(true);
        }
      },
    ),
  );
});

test('chunks of dense text keep all of it, within the limit of tokens', () => {
  const text = `${'id: 8f3a-77, '.repeat(300)}${'数据'.repeat(700)}`;
  const chunks = chunksOf(text, 256, estimateTokens);
  expect(chunks.map((chunk) => chunk.text).join('')).toBe(text);
  for (const chunk of chunks) {
    expect(estimateTokens(chunk.text)).toBeLessThanOrEqual(256);
    expect(text.startsWith(chunk.text, chunk.start)).toBe(true);
  }
});

test('a text is indexed with the terms that a query finds in it', async () => {
  const ascii = ['a', 'B', 'Cats', 'running', '7', '_', ' ', '-\n', 'x'.repeat(200)];
  const others = ['é', '東', 'ก็', '½', '\u00ad', '\u0640', '\u0301', '٣'];
  const textOf = (units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 30 });
  await fc.assert(
    fc.property(fc.oneof(textOf(ascii), textOf([...ascii, ...others])), (text) => {
      const words = wordsOf(searchable(text));
      expect(indexedTermsOf(text)).toEqual({
        words: words.map(({ term }) => term).join(' '),
        parts: words.flatMap(({ parts }) => parts).join(' '),
      });
    }),
    { numRuns: 500 },
  );
});

const v0 = 'QmbWqxBEKC3P8tqsKc98xmWNzrzDtRLMiMPL8wBuTGsMnR';
const v1 = 'bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi';

test.each([
  ['b.md#part', 'C/docs/b.md'],
  ['./b.md?x=1', 'C/docs/b.md'],
  ['../my%20notes.txt', 'C/my notes.txt'],
  ['/docs/', 'C/docs'],
  ['missing.md', null],
  ['../../my notes.txt', null],
  ['#top', null],
  ['https://example.org/docs/b.md', null],
  [v0, v1],
  [`ipfs://${v0}/a%20b`, `${v1}/a b`],
  [`https://gateway.example/ipfs/${v1}/`, v1],
  [`https://${v1}.ipfs.gateway.example/x`, `${v1}/x`],
])('the link %s leads to %s', (link, node) => {
  const paths = new Set(['', 'docs', 'docs/a.md', 'docs/b.md', 'my notes.txt']);
  expect(linkTarget(link, { cid: 'C', path: 'docs/a.md' }, paths)).toBe(node);
});
