import { expect, test } from 'vitest';
import { createRefusalLog } from '#cluster/trust/refusal-log.ts';

test('every refusal counts; an event tells the first of its kind and address', () => {
  const events: Record<string, unknown>[] = [];
  let [monoMs, counted] = [0, 0];
  const refusalLog = createRefusalLog({
    clock: { now: () => ({ monoMs, skippedMs: 0 }), wallMs: () => monoMs },
    count: (by) => {
      counted += by;
    },
    event: (type, data) => events.push({ type, ...data }),
  });
  expect(refusalLog.report()).toEqual({ total: 0, last: null });
  const from = (address: string) =>
    ({ host: 'mesh', code: 'handshake-failed', address, peer: null }) as const;
  refusalLog.refused(from('/ip4/192.0.2.1/tcp/5001'));
  refusalLog.refused(from('/ip4/192.0.2.1/tcp/5002'));
  refusalLog.refused(from('/ip4/192.0.2.2/tcp/5001'), 3);
  expect([counted, refusalLog.report().total]).toEqual([5, 5]);
  expect(events.map(({ type, address }) => [type, address])).toEqual([
    ['connection-refused', '/ip4/192.0.2.1/tcp/5001'],
    ['connection-refused', '/ip4/192.0.2.2/tcp/5001'],
  ]);
  const stranger = { host: 'content', code: 'not-a-member', peer: 'p' } as const;
  refusalLog.refused({ ...stranger, address: '/ip4/192.0.2.1/tcp/5003' });
  expect(refusalLog.report().last).toEqual({
    ...stranger,
    address: '/ip4/192.0.2.1/tcp/5003',
    at: '1970-01-01T00:00:00.000Z',
    detail: 'no certified member claims this content host',
  });
  monoMs = 60_000;
  refusalLog.refused(from('/ip4/192.0.2.1/tcp/5004'));
  expect(events).toHaveLength(4);
});
