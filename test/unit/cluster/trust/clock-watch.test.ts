import { expect, test } from 'vitest';
import { encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { createClockWatch } from '#cluster/trust/clock-watch.ts';

const dayMs = 86_400_000;

test.each([
  [0, dayMs, 0],
  [0, -dayMs, 0],
  [dayMs, 0, dayMs],
])(
  'a peer %d ms ahead, and a step of %d ms while it answers, read as %d',
  async (aheadMs, stepMs, readMs) => {
    let wallMs = 100 * dayMs;
    async function request(): Promise<Uint8Array> {
      const answer = encodeNodeMessage({ wallMs: wallMs + aheadMs });
      wallMs += stepMs;
      return answer;
    }
    const watch = createClockWatch({
      clock: { now: () => ({ monoMs: 0, skippedMs: 0 }), wallMs: () => wallMs },
      mesh: { links: () => [{ peerId: 'peer', connected: true }], request },
      directory: {
        self: 'self',
        configuration: () => ({ voters: ['peer'] }),
        isMember: () => true,
        wallTimeOf: () => null,
      },
      peers: { serve: () => undefined },
    } as never);
    const asked = watch.isContradicted();
    await watch.stop();
    await asked;
    expect(watch.majorityAheadMs()).toBe(readMs);
  },
);
