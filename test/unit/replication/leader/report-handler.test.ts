/** How much the leader remembers of what a node says that it holds. */
import { expect, test } from 'vitest';
import { createObserved } from '../../../../src/replication/leader/observed.ts';
import { createReportHandler } from '../../../../src/replication/leader/report-handler.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  type Report,
  reportPinsMax,
  reportSchema,
} from '../../../../src/wire/node-message.ts';
import { pinStatus } from '../fake-engine.ts';

function open(pins: readonly string[]) {
  const observed = createObserved();
  const asked = new Set<string>();
  const answers: Record<string, (args: { cids: string[] }) => unknown> = {
    stats: () => ({ counts: { pins: pins.length } }),
    'pins.getMany': ({ cids }) => ({ pins: cids.map((cid) => (pins.includes(cid) ? {} : null)) }),
  };
  const pendingProposals = createReportHandler({
    observed,
    challenges: { ask: (cid) => void asked.add(cid) },
    query: async (name, args) => answers[name]?.(args as { cids: string[] }),
    nowMs: () => 0,
    actingTerm: () => 1,
    onCopies: () => undefined,
  });
  let seq = 0;
  const say = (cids: readonly string[], change: Partial<Report> = {}) => {
    seq += 1;
    return pendingProposals.take('a', {
      epoch: '0'.repeat(32),
      incarnation: 1,
      seq,
      full: seq === 1,
      more: true,
      gone: [],
      pins: cids.map((cid) => pinStatus(cid)),
      usage: { bytesStored: 1, bytesFree: 1, blocks: 1 },
      holdsContent: true,
      ...change,
    });
  };
  return { observed, say, asked };
}

test('copies that a node makes up without end fill no memory, and hide no pins', async () => {
  const real = ['bafyreal-1', 'bafyreal-2'];
  const { observed, say } = open(real);
  await say(real);
  const part = (n: number): string[] =>
    Array.from({ length: reportPinsMax }, (_, i) => `bafyinvented-${n}-${i}`);
  let most = 0;
  for (let n = 0; n < 30; n++) {
    expect(await say(part(n))).toEqual({ resend: false });
    most = Math.max(most, observed.node('a')?.pins.size ?? 0);
  }
  expect(most).toBeGreaterThan(10_000);
  expect(most).toBeLessThanOrEqual(20_002);
  for (const cid of real) expect(observed.copy(cid, 'a')).not.toBeNull();
  // What was heard last may be on its way into the catalog.
  expect(observed.copy('bafyinvented-29-1999', 'a')).not.toBeNull();
  await say([], { more: false });
  expect(observed.node('a')).toMatchObject({ complete: true, totals: { fetching: 0, failed: 0 } });
});

test('all pins of a large catalog are remembered', async () => {
  const pins = Array.from({ length: 21_000 }, (_, i) => `bafypin-${i}`);
  const { observed, say, asked } = open(pins);
  for (let at = 0; at < pins.length; at += reportPinsMax)
    await say(pins.slice(at, at + reportPinsMax));
  expect([observed.node('a')?.pins.size, asked.size]).toEqual([21_000, 21_000]);
});

test('a row of a report carries nothing into memory that nobody reads', () => {
  const row = { ...pinStatus('bafyreal-1'), ballast: 'x'.repeat(1000) };
  const body = encodeNodeMessage({
    epoch: '0'.repeat(32),
    incarnation: 1,
    seq: 1,
    full: true,
    more: false,
    gone: [],
    pins: [row],
    usage: { bytesStored: 1, bytesFree: 1, blocks: 1 },
    holdsContent: true,
  });
  const { pins } = decodeNodeMessage('report', reportSchema, body);
  expect(pins).toEqual([pinStatus('bafyreal-1')]);
});
