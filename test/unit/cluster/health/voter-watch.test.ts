/** Which members' paths a voter checks for the loss of full-sized packets. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { narrowCheckEveryMs } from '#cluster/health/narrow-links.ts';
import { createVoterWatch } from '#cluster/health/voter-watch.ts';

test.each([
  { state: 'alive', isVoter: true, isFound: true },
  { state: 'failed', isVoter: true, isFound: true },
  { state: 'left', isVoter: true, isFound: false },
  { state: 'alive', isVoter: false, isFound: true },
  { state: 'failed', isVoter: false, isFound: true },
] as const)('the leader and a member behind a small MTU: %o', async (how) => {
  vi.useFakeTimers();
  const members = ['a', 'b'].map((peerId) => ({ peerId, votes: true, rank: 1 }));
  const voters = how.isVoter ? ['a', 'b'] : ['a'];
  const node = {
    self: 'a',
    directory: { configuration: () => ({ voters, members }), nameOf: (peer: string) => peer },
    mesh: {
      links: () => [],
      request: () => Promise.reject(new AgentError('unavailable', 'not connected')),
      checkPath: async () => 'narrow',
      reconnect: () => undefined,
    },
    replica: {
      status: () => ({ state: 'leader', configuration: { voters, outgoing: null }, progress: [] }),
      setNarrowPeers: () => undefined,
    },
  };
  const watch = createVoterWatch({
    node: node as never,
    nowMs: () => 0,
    stateOf: () => how.state,
    onChange: () => undefined,
  });
  onTestFinished(() => {
    watch.stop();
    vi.useRealTimers();
  });
  watch.start();
  await vi.advanceTimersByTimeAsync(2 * narrowCheckEveryMs);
  expect(watch.fields().narrow).toEqual(how.isFound ? ['b'] : undefined);
});
