/** On what evidence a node takes itself for removed. */
import { expect, test } from 'vitest';
import { createRemovalWatch, type RemovalDeps } from '#cluster/membership/removal.ts';
import type { RequestHandler } from '#cluster/trust/api.ts';

const configurationOf = (members: readonly string[], departed: readonly string[] = []) => ({
  members: members.map((peerId) => ({ peerId })),
  voters: members,
  departed: departed.map((peerId) => ({ peerId, name: peerId, how: 'forgotten' })),
});
const both = configurationOf(['voter', 'own']);
const without = configurationOf(['voter'], ['own']);

function open(votersEpoch = 'e') {
  const handlers = new Map<string, RequestHandler>();
  function start(self: string, epoch: string) {
    const state = { latest: both, committed: both, revoked: '', staleMs: 60_000 };
    const watch = createRemovalWatch({
      epoch,
      mesh: {
        request: async (to: string, _name: string, body: Uint8Array) =>
          handlers.get(to)?.(self, body) ?? Promise.reject(new Error('no answer')),
      },
      peers: {
        serve: (_name: string, _need: string, answer: RequestHandler) => handlers.set(self, answer),
      },
      directory: {
        self,
        configuration: () => state.latest,
        isMember: (peer: string) => state.latest.voters.includes(peer),
        nameOf: (peer: string) => peer,
      },
      trust: { isRevoked: (peer: string) => peer === state.revoked },
      replica: {
        status: () => ({ commitIndex: 1 }),
        snapshotMeta: () => ({ configuration: state.committed }),
        staleMs: () => state.staleMs,
      },
      onFailure: () => undefined,
    } as unknown as RemovalDeps);
    return { state, watch };
  }
  const { state: voter } = start('voter', votersEpoch);
  const { state: own, watch } = start('own', 'e');
  const found = () => watch.round().then(watch.removal);
  return { voter, own, found, silence: () => handlers.delete('voter') };
}

test('a committed removal counts, and a revocation replaces it', async () => {
  const { voter, found } = open();
  expect(await found()).toBeNull();
  voter.latest = without;
  expect(await found()).toBeNull();
  voter.committed = without;
  expect(await found()).toBe('removed');
  voter.revoked = 'own';
  expect(await found()).toBe('revoked');
});

test('silence, a voter that never knew the node, and another epoch prove nothing', async () => {
  const silent = open();
  silent.silence();
  const behind = open();
  const alone = configurationOf(['voter']);
  Object.assign(behind.voter, { latest: alone, committed: alone });
  const stray = open('another');
  Object.assign(stray.voter, { latest: without, committed: without });
  for (const { found } of [silent, behind, stray]) expect(await found()).toBeNull();
});

test('a removal outlasts silence, and ends when the node follows the log again', async () => {
  const { voter, own, found, silence } = open();
  voter.revoked = 'own';
  await found();
  silence();
  expect(await found()).toBe('revoked');
  own.staleMs = 0;
  expect(await found()).toBeNull();
});
