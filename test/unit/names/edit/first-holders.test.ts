/** The choice of the holders of a name's next state. */
import { expect, test } from 'vitest';
import { chooseHolders } from '../../../../src/names/edit/first-holders.ts';

interface Case {
  present?: string;
  takers?: string;
  on?: string[];
  min?: number;
  max?: number;
  members?: string;
  unreachable?: string;
  drained?: string;
}

/** Each letter is a node, and this node is `a`. Returns the chosen, leaving and spare nodes. */
function choose({ present, takers = '', on = [], min = 2, max = 2, ...fleet }: Case) {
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
      pin:
        present === undefined
          ? null
          : ({ allocation: { peers: [...present] }, bytes: 10 } as never),
      takers: [...takers].map((peer) => ({ peer, zone: '', health: 'healthy', bytesFree: 100 })),
      tags: {},
      drained: [...drained],
    },
  );
  const lists = [holders.chosen, holders.leaving, holders.spares];
  return [holders.needed, ...lists.map((peers = []) => peers.toSorted().join(''))];
}

test.each<[string, Case, (number | string)[]]>([
  ['the holders stay', { present: 'bc', takers: 'abcd' }, [2, 'bc', '', 'ad']],
  ['a new name begins on this node', { takers: 'abcd', min: 1, max: 1 }, [1, 'a', '', 'bcd']],
  [
    'a holder that takes no copies is replaced',
    { present: 'bc', takers: 'bd' },
    [2, 'bd', 'c', 'a'],
  ],
  ['it stays if no node replaces it', { present: 'bc', takers: 'b' }, [2, 'bc', '', 'ad']],
  ['without a list, no copy is added', { present: 'bc', max: 3 }, [2, 'bc', '', 'ad']],
  ['without a list, the minimum is filled', { present: 'c', unreachable: 'b' }, [2, 'ac', '', 'd']],
  [
    'no node outside the rule is asked',
    { present: 'ab', takers: 'abcd', on: ['b', 'c'] },
    [2, 'bc', '', ''],
  ],
  [
    'a drained node is left out, whatever the list says',
    { present: 'abc', takers: 'abc', max: 3, drained: 'a' },
    [2, 'bc', '', 'd'],
  ],
  [
    'drained holders only fill up the minimum, those that answer first',
    { members: 'abc', present: 'abc', max: 3, drained: 'bc', unreachable: 'b' },
    [2, 'ac', '', ''],
  ],
  ['a small cluster needs fewer copies', { members: 'a', takers: 'a' }, [1, 'a', '', '']],
])('%s', (_, given, expected) => {
  expect(choose(given)).toEqual(expected);
});
