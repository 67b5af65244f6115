/** Which lists of pins are waited for: one that goes on, however long it takes, and no silent one. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createPinProbe } from '#daemons/cluster/pin-probe.ts';
import { createDaemonClient } from '#daemons/daemon-client.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

const client = createDaemonClient({ url: 'http://127.0.0.1:1', authorization: null, tls: null });
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

test('a long list is taken whole as long as it goes on', async () => {
  const pins = createPinProbe(async (_client, _own, _signal, onPart) => {
    for (let part = 0; part < 10; part++) {
      await pause(30_000);
      onPart();
    }
    return 'all of them';
  });
  const first = pins.probe(client, 'own');
  await vi.advanceTimersByTimeAsync(300_000);
  await first;
  expect(await pins.probe(client, 'own')).toEqual({ pins: 'all of them', problems: [] });
});

test('a silent listing is given up within a minute, and requested again', async () => {
  const signals: AbortSignal[] = [];
  const pins = createPinProbe((_client, _own, signal) => {
    signals.push(signal);
    return new Promise<string>(() => undefined);
  });
  const first = pins.probe(client, 'own');
  await vi.advanceTimersByTimeAsync(60_000);
  await first;
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  await vi.advanceTimersByTimeAsync(60_000);
  const second = pins.probe(client, 'own');
  await vi.advanceTimersByTimeAsync(2000);
  expect((await second).problems).toMatchObject([{ code: 'pins-not-listed' }]);
  expect(signals).toHaveLength(2);
});
