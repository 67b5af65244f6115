/** What a person reads who asked for a hand-over. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { Node } from '#cluster/node/node.ts';
import { createSwitchover } from '#fleet/operations/switchover.ts';
import { certificateOf } from '../../../scenario/cluster.ts';

const members = ['ann', 'bea'].map((name) => ({
  ...certificateOf(`12D3${name}`, 'master'),
  name,
}));
const leader = '12D3ann';
const fit = { reason: null, term: 2, leader, behind: 0 };

/** Ann leads; `word` is what Bea says of herself. */
function switchoverOf(word: object, transfer: (to: string) => Promise<void>) {
  const node = {
    self: leader,
    directory: {
      configuration: () => ({ members, voters: members.map(({ peerId }) => peerId) }),
      nameOf: (peer: string) => members.find(({ peerId }) => peerId === peer)?.name,
      byName: (name: string) => members.find((member) => member.name === name) ?? null,
    },
    leadership: { view: () => ({ leader }) },
    mesh: { request: async () => encodeNodeMessage({ ...fit, ...word }) },
    peers: { serve: () => undefined },
    replica: { transfer },
  } as unknown as Node;
  return createSwitchover(node);
}

test('the reason of a refusal calls the members by their names', async () => {
  const switchover = switchoverOf({}, async (to) => {
    throw new AgentError('conflict', `${to} reached no majority of the voters within 1000 ms`);
  });
  const { refused } = await switchover.run({ to: 'bea', dryRun: false });
  expect(refused).toBe('bea reached no majority of the voters within 1000 ms');
});

test.each([
  ['draining', { reason: 'draining' }, 'it is draining'],
  ['another-leader', { leader: '12D3bea' }, 'it follows bea'],
  ['another-leader', { leader: null }, 'it follows nobody'],
  ['behind', { behind: 1_000_000 }, '1000000 entries are not applied there yet'],
])('%s alone stands against a candidate', async (reason, word, text) => {
  const transfer = async (): Promise<void> => {
    throw new Error('the lead must stay');
  };
  const outcome = await switchoverOf(word, transfer).run({ to: 'bea', dryRun: false });
  expect(outcome.candidates).toMatchObject([{ name: 'bea', electable: false, reason }]);
  expect(outcome.refused).toBe(`bea can't become leader: ${text}`);
});
