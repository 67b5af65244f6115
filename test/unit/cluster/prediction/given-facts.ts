/** Facts for the tests of predictions. */
import { type Facts, noFacts, type Service, type Voter } from '#cluster/prediction/facts.ts';

/** The first voter leads. */
export function factsOf(
  peers: readonly string[],
  changes: Record<string, Partial<Voter>> = {},
  more: Partial<Facts> = {},
): Facts {
  const voters = peers.map(
    (peerId): Voter => ({
      peerId,
      rank: 0,
      leads: true,
      vote: 'counts',
      isFit: true,
      ...changes[peerId],
    }),
  );
  const halves = { voters: peers, outgoing: null };
  return { ...noFacts, halves, leader: peers[0] ?? null, voters, ...more };
}

export const lotusOn = (peer: string, state: Service['state'], network = 'main'): Service => ({
  peer,
  type: 'lotus',
  network,
  state,
});
