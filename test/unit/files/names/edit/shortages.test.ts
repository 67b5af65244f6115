/** When a lack of holders becomes an incident, and when that ends. */
import { expect, test } from 'vitest';
import { shortageFindings } from '#files/names/edit-findings.ts';
import { writesRefused } from '#fleet/monitoring/rules/name-writes.ts';
import { failing, put, recordOf, startNode, type TestNode } from './test-node.ts';

const namesOf = (node: TestNode) => node.shortages().map(({ name }) => name);

/** Node b never answers, and an edit has waited for it until its time was up. */
function shortNode(forMs: number): TestNode {
  const node = startNode();
  node.hold('prepare', () => node.sent('prepare').at(-1)?.to === 'b');
  node.take([put('x')], [forMs]);
  node.pass(forMs + 100);
  return node;
}

test('a short wait is no incident, but several refusals in a row are', () => {
  const node = shortNode(6000);
  expect(namesOf(node)).toEqual([]);
  node.take([put('y')], [6000]);
  node.pass(5000);
  const record = { reasons: shortageFindings(node.shortages()) };
  const members = [
    { name: 'quiet', record: null },
    { name: 'node-a', record },
  ];
  const cause =
    'a write to @home fails: 1 of the 2 copies that it needs are stored; node-b has not';
  expect(writesRefused(members)).toMatchObject([
    { code: 'writes-refused', nodes: ['node-a'], text: expect.stringContaining(cause) },
  ]);
});

test.each<[string, (node: TestNode) => void]>([
  [
    'an edit that gets its copies',
    (node) => {
      node.release();
      node.take([put('y')]);
    },
  ],
  [
    'a version that another node has made',
    (node) => {
      node.world.record = recordOf('t', 20);
      node.pass(1000);
    },
  ],
  ['a minute without a write', (node) => node.pass(61_000)],
])('the incident ends with %s', (_, act) => {
  const node = shortNode(11_000);
  expect(namesOf(node)).toEqual(['home']);
  act(node);
  expect(namesOf(node)).toEqual([]);
});

test.each([
  ['full holders', 'disk-full', ['home']],
  ['content that the holders refuse', 'too-large', []],
] as const)('repeated refusals for %s', (_, code, names) => {
  const node = startNode();
  node.answers.prepare = failing(code);
  node.take([put('x')]);
  node.pass(11_000);
  node.take([put('x')]);
  expect(namesOf(node)).toEqual(names);
});

test('a write that still waits for its holders counts after 10 s', () => {
  const node = startNode();
  node.hold('prepare', () => node.sent('prepare').at(-1)?.to === 'b');
  const outcomes = node.take([put('x')], [30_000]);
  node.pass(12_000);
  expect([outcomes(), namesOf(node)]).toEqual([undefined, ['home']]);
});

test('an upload counts once it is refused', () => {
  const node = startNode();
  node.hold('prepare', () => node.sent('prepare').at(-1)?.to === 'b');
  node.ask('spread', { id: 'upload', name: 'home', cid: 'large', withinMs: 20_000 });
  node.pass(19_000);
  expect(namesOf(node)).toEqual([]);
  node.pass(1100);
  expect(namesOf(node)).toEqual(['home']);
});

test('uploads whose content the holders refuse do not count', () => {
  const node = startNode();
  node.answers.prepare = failing('too-large');
  node.ask('spread', { id: 'first', name: 'home', cid: 'large', withinMs: 20_000 });
  node.pass(11_000);
  node.ask('spread', { id: 'second', name: 'home', cid: 'large', withinMs: 20_000 });
  expect(node.sent('prepare')).not.toEqual([]);
  expect(namesOf(node)).toEqual([]);
});
