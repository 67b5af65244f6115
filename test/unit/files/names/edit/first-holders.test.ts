/** The choice of the holders of a new name. */
import { expect, test } from 'vitest';
import { chooseHolders } from '#files/names/edit/first-holders.ts';

interface Case {
  takers?: string;
  on?: string[];
  min?: number;
  max?: number;
  members?: string;
  unreachable?: string;
  drained?: string;
}

/** Each letter is a node, and this node is `a`. Returns the chosen and the spare nodes. */
function choose({ takers = '', on = [], min = 2, max = 2, ...fleet }: Case) {
  const { members = 'abcd', unreachable = '', drained = '' } = fleet;
  const holders = chooseHolders(
    {
      self: 'a',
      members: () => [...members].map((id) => ({ peerId: id, name: id, role: 'worker' })),
      isReachable: (peer) => !unreachable.includes(peer),
      isDraining: () => false,
    },
    {
      name: 'home',
      policy: { min, max, on },
      pin: null,
      takers: [...takers].map((peer) => ({ peer, zone: '', health: 'healthy', bytesFree: 100 })),
      tags: {},
      drained: [...drained],
    },
  );
  const lists = [holders.chosen, holders.spares];
  return [holders.needed, ...lists.map((peers = []) => peers.toSorted().join(''))];
}

test.each<[string, Case, (number | string)[]]>([
  ['a new name begins on this node', { takers: 'abcd', min: 1, max: 1 }, [1, 'a', 'bcd']],
  ['only takers are chosen if they are enough', { takers: 'bd', max: 3 }, [2, 'bd', 'ac']],
  ['without a list, the minimum is filled', { max: 3, unreachable: 'b' }, [2, 'ac', 'd']],
  ['no node outside the rule is asked', { takers: 'abcd', on: ['b', 'c'] }, [2, 'bc', '']],
  [
    'a drained node is left out, whatever the list says',
    { takers: 'abc', max: 3, drained: 'a' },
    [2, 'bc', 'd'],
  ],
  ['a small cluster needs fewer copies', { members: 'a', takers: 'a' }, [1, 'a', '']],
])('%s', (_, given, expected) => {
  expect(choose(given)).toEqual(expected);
});
