/** What a pinning request commits. */
import { expect, test } from 'vitest';
import { requestCommands } from '#files/pins/requests/rules.ts';
import { nobodysCid } from '../../../../conformance/content.ts';

const cid = nobodysCid(1);
const request = { id: '5-x', createdMs: 5, cid, pin: { cid, name: 'a' } };

function plan(taken: string[]) {
  const count = taken.includes(cid) ? 1 : 0;
  const holds = { cid, pin: null, count, names: [], shares: 0, pinVersion: 0, rowVersion: 0 };
  return requestCommands(request, { holds, taken, usual: { min: 2, max: 3 } });
}

test.each([
  [[], undefined],
  [[cid], undefined],
  [
    ['a', cid, 'b'],
    ['a', 'b'],
  ],
])('a request that takes over %j lists %j as replaced, and holds its CID once', (taken, cids) => {
  const values = plan(taken).flatMap((one) =>
    one.type === 'index.put' ? [Object(one.value)] : [],
  );
  expect(values.find((value) => 'cids' in value)?.cids).toEqual(cids);
  expect(values.at(-1)).toEqual({ requests: 1, pinVersion: 'same' });
});

test('a request keeps at most 64 replaced pins', () => {
  const taken = (count: number) => Array.from({ length: count }, (_, at) => `old${at}`);
  expect(plan(taken(64))).toHaveLength(4);
  expect(() => plan(taken(65))).toThrow('Make old64 available');
});
