/** The commands that make a pin public or private. */
import { expect, test } from 'vitest';
import { publicPinsMax } from '#cluster/catalog/pins/public.ts';
import { publishCommands, unpublishCommands } from '#files/publish/rules.ts';
import { pin } from '../../replication/plan/cluster.ts';

const rootsOf = (cids: string[], stale: string[] = []) => {
  return { names: [], pins: cids.map((cid) => ({ cid, name: '' })), suspended: [], stale };
};

test.each([
  [rootsOf([]), ['index.put']],
  [rootsOf(['x']), []],
  [rootsOf([], ['a', 'b', 'c']), ['index.rm', 'index.rm', 'index.put']],
])('with the roots %j they are %j', (roots, types) => {
  expect(publishCommands('x', pin('x', []), roots).map(({ type }) => type)).toEqual(types);
});

test('neither a search result nor a pin beyond the limit becomes public', () => {
  expect(() => publishCommands('x', pin('x', [], { name: '$bw/pack/a' }), rootsOf([]))).toThrow(
    'no pin',
  );
  const full = rootsOf(Array(publicPinsMax).fill('other'));
  expect(() => publishCommands('x', pin('x', []), full)).toThrow('which is the limit');
});

test.each([
  [rootsOf(['x']), 1],
  [rootsOf([], ['x']), 1],
  [rootsOf(['y']), 0],
])('with the roots %j, unpublishing takes %i commands', (roots, count) => {
  expect(unpublishCommands('x', roots)).toHaveLength(count);
});
