/**
 * What others say is weighed together, and never later than the detector wants to look; and a node
 * that stood still blames nobody for it.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  reachAnswerSchema,
  reachRequest,
} from '#base/wire/cluster/node-message.ts';
import { createProber } from '#cluster/health/prober.ts';
import type { ProbeAction, ProbeResult } from '#cluster/health/rules/probes.ts';
import type { PeerService } from '#cluster/membership/peer-service.ts';

type Answer = Parameters<PeerService['serve']>[2];

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setUp(
  wakeAfterMs: number,
  request = async () => new Uint8Array(0),
  asks: readonly ProbeAction[] = [],
) {
  const startMs = Date.now();
  const nowMs = () => Date.now() - startMs;
  const steps: number[] = [];
  const results: ProbeResult[] = [];
  const detector = {
    step: () => {
      steps.push(nowMs());
      return steps.length === 1 ? [...asks] : [];
    },
    nextWakeMs: () => (steps.at(-1) ?? 0) + wakeAfterMs,
    result: (result: ProbeResult) => void results.push(result),
    knowsLink: () => true,
  };
  const served = new Map<string, Answer>();
  const prober = createProber({
    node: {
      mesh: { peerId: 'self', request },
      peers: { serve: (name, _need, answer) => void served.set(name, answer) },
    },
    clock: { now: () => ({ monoMs: nowMs(), skippedMs: 0 }), wallMs: Date.now },
    detector,
    onPublish: () => undefined,
    onChanged: () => undefined,
  });
  prober.start();
  return { prober, steps, served, results };
}

test('a hundred triggers in a moment cause one probe', () => {
  const { prober, steps } = setUp(1000);
  for (let i = 0; i < 100; i++) {
    vi.advanceTimersByTime(0.4);
    prober.soon();
  }
  vi.advanceTimersByTime(900);
  expect(steps).toHaveLength(2);
  expect(steps[1]).toBeLessThanOrEqual(60);
});

test('constant triggers do not delay a probe that is due', () => {
  const { prober, steps } = setUp(30);
  for (let i = 0; i < 30; i++) {
    vi.advanceTimersByTime(10);
    prober.soon();
  }
  expect(steps).toEqual([0, 30, 60, 90, 120, 150, 180, 210, 240, 270, 300]);
});

test('a wake-up probes from a timer, and not while sockets are being read', () => {
  const { prober, steps } = setUp(1000);
  prober.wake();
  expect(steps).toHaveLength(1);
  vi.advanceTimersByTime(1);
  expect(steps).toHaveLength(2);
});

test.each([
  [410, 'not-reached'],
  [900, 'unknown'],
])('a helper whose time-out of 400 ms came after %i ms says %s', async (tookMs, answer) => {
  const { served } = setUp(1000, async () => {
    vi.setSystemTime(Date.now() + tookMs);
    throw new AgentError('timeout', 'no answer');
  });
  const said = await served.get(reachRequest)?.('asker', encodeNodeMessage({ peer: 'accused' }));
  expect(decodeNodeMessage('reach', reachAnswerSchema, said ?? new Uint8Array(0)).answer).toBe(
    answer,
  );
});

test('an unreadable answer of an indirect probe counts as no answer', async () => {
  const ask: ProbeAction = { type: 'ask-help', id: 7, helper: 'h', peer: 'p' };
  const { results } = setUp(1000, undefined, [ask]);
  await vi.advanceTimersByTimeAsync(100);
  expect(results).toEqual([{ type: 'helped', id: 7, helper: 'h', answer: 'unknown' }]);
});
