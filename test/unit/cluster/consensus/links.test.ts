/** When a closed link counts as gone, and whose other end belongs elsewhere. */
import { expect, test } from 'vitest';
import { isGone, type LinkStates, noteApart, onLinkChange } from '#cluster/consensus/links.ts';

type Change = 'opened' | 'closed' | 'redial-failed';

test.each<[string, [number, Change][], number, number, boolean]>([
  ['an unknown link', [], 1, 9999, false],
  ['an open link', [[0, 'opened']], 1, 9999, false],
  [
    'closed just now',
    [
      [0, 'opened'],
      [10, 'closed'],
    ],
    1,
    59,
    false,
  ],
  [
    'closed for 50 ms',
    [
      [0, 'opened'],
      [10, 'closed'],
    ],
    1,
    60,
    true,
  ],
  [
    'slow link: four round trips',
    [
      [0, 'opened'],
      [10, 'closed'],
    ],
    20,
    60,
    false,
  ],
  [
    'slow link, later',
    [
      [0, 'opened'],
      [10, 'closed'],
    ],
    20,
    90,
    true,
  ],
  [
    'one failed redial',
    [
      [0, 'opened'],
      [10, 'closed'],
      [11, 'redial-failed'],
    ],
    1,
    12,
    false,
  ],
  [
    'two failed redials',
    [
      [0, 'opened'],
      [10, 'closed'],
      [11, 'redial-failed'],
      [12, 'redial-failed'],
    ],
    1,
    12,
    true,
  ],
  [
    'open again',
    [
      [0, 'opened'],
      [10, 'closed'],
      [30, 'opened'],
    ],
    1,
    500,
    false,
  ],
  [
    'closed twice counts from the first',
    [
      [0, 'opened'],
      [10, 'closed'],
      [55, 'closed'],
    ],
    1,
    60,
    true,
  ],
])('%s', (_, changes, rttMs, atMs, gone) => {
  const links: LinkStates = new Map();
  for (const [ms, change] of changes) onLinkChange(links, 'a', change, ms);
  expect(isGone(links, 'a', rttMs, atMs)).toBe(gone);
});

test("a new peer's link is tracked, however many peers came before", () => {
  const links: LinkStates = new Map();
  onLinkChange(links, 'open', 'opened', 0);
  for (let i = 0; i < 5000; i++) {
    onLinkChange(links, `guest ${i}`, 'opened', i);
    onLinkChange(links, `guest ${i}`, 'closed', i);
  }
  onLinkChange(links, 'leader', 'opened', 5000);
  onLinkChange(links, 'leader', 'closed', 5001);
  expect(isGone(links, 'leader', 1, 5051)).toBe(true);
  expect(isGone(links, 'guest 4999', 1, 5051)).toBe(true);
  expect(links.get('open')?.open).toBe(true);
  expect(links.size).toBe(2048);
});

test('a peer of another cluster or epoch loses that mark when its link opens again', () => {
  const links: LinkStates = new Map();
  noteApart(links, 'a', true);
  expect(links.has('a')).toBe(false);
  onLinkChange(links, 'a', 'opened', 0);
  expect(links.get('a')?.apart).toBe(false);
  noteApart(links, 'a', true);
  onLinkChange(links, 'a', 'closed', 10);
  expect(links.get('a')?.apart).toBe(true);
  onLinkChange(links, 'a', 'opened', 20);
  expect(links.get('a')?.apart).toBe(false);
});

test('while the peer listens, only failed redials make its link gone', () => {
  const links: LinkStates = new Map();
  for (const change of ['opened', 'closed', 'listening'] as const)
    onLinkChange(links, 'a', change, 0);
  expect(isGone(links, 'a', 1, 5000)).toBe(false);
  onLinkChange(links, 'a', 'redial-failed', 1);
  onLinkChange(links, 'a', 'redial-failed', 2);
  expect(isGone(links, 'a', 1, 2)).toBe(true);
  onLinkChange(links, 'a', 'opened', 3);
  onLinkChange(links, 'a', 'closed', 4);
  expect(isGone(links, 'a', 1, 54)).toBe(true);
});
