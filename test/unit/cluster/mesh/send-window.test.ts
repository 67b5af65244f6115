import { expect, test } from 'vitest';
import { createSendWindow, type SendWindow } from '#cluster/mesh/send-window.ts';

/** A line of `bytesPerMs` with `delayMs` one way: sends as allowed, for `chunks` chunks. */
function run(bytesPerMs: number, delayMs: number, chunks: number) {
  const chunkBytes = 32 * 1024;
  const limits = { bytesMin: chunkBytes, bytesFirst: 2 * chunkBytes, bytesMax: 256 * 1024 };
  const window = createSendWindow({ ...limits, queueMs: 20 });
  const acks: number[] = [];
  let nowMs = 0;
  let lineFreeMs = 0;
  let queuedMsMax = 0;
  for (let sent = 0; sent < chunks;) {
    if (window.bytesInFlight + chunkBytes <= window.bytesAllowed(nowMs)) {
      window.sent(chunkBytes, nowMs);
      lineFreeMs = Math.max(lineFreeMs, nowMs) + chunkBytes / bytesPerMs;
      if (sent > chunks / 2) queuedMsMax = Math.max(queuedMsMax, lineFreeMs - nowMs);
      acks.push(lineFreeMs + 2 * delayMs);
      sent += 1;
    } else {
      nowMs = Math.max(nowMs, acks.shift() ?? nowMs);
      window.acknowledged(nowMs);
    }
  }
  return { queuedMsMax, bytesPerMs: (chunks * chunkBytes) / lineFreeMs, window };
}

test.each([
  ['loopback', 1_000_000, 0.1],
  ['a gigabit', 125_000, 0.3],
  ['100 Mbit/s', 12_500, 1],
  ['20 Mbit/s', 2_500, 5],
])('on %s at most some 20 ms and a chunk are queued, and the line is used', (_n, rate, delay) => {
  const { queuedMsMax, bytesPerMs } = run(rate, delay, 2000);
  expect(queuedMsMax).toBeLessThan(25 + (2 * 32 * 1024) / rate);
  expect(bytesPerMs).toBeGreaterThan(rate * 0.4);
});

const small = { bytesMin: 10, bytesFirst: 20, bytesMax: 400, queueMs: 20 };

/** Fills the window with pieces of 10 bytes, which all take `tookMs`. Returns the time then. */
function roundTrip(window: SendWindow, nowMs: number, tookMs: number): number {
  while (window.bytesInFlight + 10 <= window.bytesAllowed(nowMs)) window.sent(10, nowMs);
  while (window.bytesInFlight > 0) window.acknowledged(nowMs + tookMs);
  return nowMs + tookMs;
}

test('the window grows to its maximum on a fast link, and falls to its minimum in a queue', () => {
  const window = createSendWindow(small);
  let nowMs = 0;
  for (let i = 0; i < 5; i++) nowMs = roundTrip(window, nowMs, 1);
  expect(window.bytesAllowed(nowMs)).toBe(400);
  for (let i = 0; i < 5; i++) nowMs = roundTrip(window, nowMs, 500);
  expect(window.bytesAllowed(nowMs)).toBe(10);
});

test('a link that has rested is measured again', () => {
  const window = createSendWindow(small);
  const nowMs = roundTrip(window, 0, 1);
  expect(window.bytesAllowed(nowMs + 1000)).toBeGreaterThan(20);
  expect(window.bytesAllowed(nowMs + 3000)).toBe(20);
});

test('a trickle of small writes says nothing about the rate of the link', () => {
  const window = createSendWindow(small);
  for (let nowMs = 500; nowMs < 10_000; nowMs += 500) {
    window.sent(10, nowMs, nowMs - 499);
    window.acknowledged(nowMs + 1);
  }
  expect(window.bytesAllowed(10_000)).toBe(20);
});

/** Two connections share an uplink of 2 Mbit/s for a minute, at a distance of 150 ms. */
function shareOfSlower(more: object): number {
  const limits = { bytesMin: 16_384, bytesFirst: 32_768, bytesMax: 524_288, queueMs: 50 };
  const flows = [0, 1].map(() => ({ window: createSendWindow({ ...limits, ...more }), pieces: 0 }));
  const acks: { atMs: number; window: SendWindow }[] = [];
  for (let nowMs = 0, freeMs = 0; nowMs < 60_000; nowMs++) {
    if (acks[0] && acks[0].atMs <= nowMs) acks.shift()?.window.acknowledged(nowMs);
    for (const flow of flows)
      while (flow.window.bytesInFlight + 8192 <= flow.window.bytesAllowed(nowMs)) {
        flow.window.sent(8192, nowMs);
        flow.pieces += 1;
        freeMs = Math.max(freeMs, nowMs) + 8192 / 250;
        acks.push({ atMs: freeMs + 150, window: flow.window });
      }
  }
  return (Math.min(...flows.map(({ pieces }) => pieces)) * 8192) / (250 * 60_000);
}

test('two connections share an uplink evenly only if they know their distance', () => {
  expect(shareOfSlower({})).toBeLessThan(0.2);
  expect(shareOfSlower({ restingMs: () => 150, extraBytes: 8192 })).toBeGreaterThan(0.4);
});

/** The longest queue of two writes in a row, at 150 ms and 5 Mbit/s. */
function longestQueueMs(longestMs: number): number {
  const bytes = 8000;
  const limits = { bytesMin: 2 * bytes, bytesFirst: 4 * bytes, bytesMax: 64 * bytes, queueMs: 50 };
  const window = createSendWindow({ ...limits, longestMs: () => longestMs });
  const acks: number[] = [];
  let nowMs = 0;
  let lineFreeMs = 0;
  let queuedMsMax = 0;
  for (let pieces of [100, 100])
    while (pieces > 0 || acks.length > 0) {
      if (pieces > 0 && window.bytesInFlight + bytes <= window.bytesAllowed(nowMs)) {
        window.sent(bytes, nowMs);
        lineFreeMs = Math.max(lineFreeMs, nowMs) + bytes / 625;
        queuedMsMax = Math.max(queuedMsMax, lineFreeMs - nowMs);
        acks.push(lineFreeMs + 150);
        pieces -= 1;
      } else {
        nowMs = acks.shift() ?? nowMs;
        window.acknowledged(nowMs);
      }
    }
  return queuedMsMax;
}

test('a short lease keeps the queue of a long link short, also when a second write begins', () => {
  expect(longestQueueMs(600)).toBeGreaterThan(250);
  expect(longestQueueMs(200)).toBeLessThan(100);
});

test('a short lease lets the window grow if all its pieces arrive together', () => {
  const window = createSendWindow({ ...small, extraBytes: 5, longestMs: () => 200 });
  let nowMs = 0;
  for (let i = 0; i < 12; i++) nowMs = roundTrip(window, nowMs, 150);
  expect(window.bytesAllowed(nowMs)).toBe(400);
});
