import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createSilenceWatch } from '#cluster/mesh/pnet/silence-watch.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function watched() {
  const socket = {
    bytesRead: 0,
    bytesWritten: 0,
    writableLength: 0,
    destroyed: false,
    localPort: 1,
    remotePort: 2,
    isPaused: (): boolean => false,
  };
  const seen = { probes: 0 };
  const kernel = { queued: 0 };
  const watch = createSilenceWatch(undefined, async () => new Map([['1 2', kernel.queued]]));
  watch.add({
    peer: 'p',
    socket,
    probe: () => {
      seen.probes += 1;
      socket.bytesWritten += 12;
    },
    cut: () => {
      socket.destroyed = true;
    },
  });
  function pass(seconds: number, each: () => unknown = () => undefined): void {
    for (let i = 0; i < seconds; i++) {
      each();
      vi.advanceTimersByTime(1000);
    }
  }
  return { socket, kernel, seen, watch, pass };
}

test('a connection that only fills the buffer of its socket is probed, and cut after 20 s', () => {
  const { socket, seen, watch, pass } = watched();
  pass(19, () => socket.bytesWritten++);
  expect([seen.probes, watch.quietMsOf('p'), socket.destroyed]).toEqual([1, 19_000, false]);
  pass(1);
  expect([watch.quietMsOf('p'), socket.destroyed]).toEqual([null, true]);
});

test('a connection that only receives is kept, and its peer keeps hearing from this side', () => {
  const { socket, seen, pass } = watched();
  pass(70, () => socket.bytesRead++);
  expect([seen.probes, socket.destroyed]).toEqual([10, false]);
});

test('a connection is kept while its waiting writes advance, and cut once they do not', () => {
  const { socket, pass } = watched();
  socket.writableLength = 100_000;
  socket.bytesWritten = 100_000;
  for (let i = 0; i < 5; i++) {
    pass(15);
    socket.bytesWritten += 1000;
  }
  expect(socket.destroyed).toBe(false);
  // A write behind a waiting one waits too.
  pass(22, () => {
    socket.writableLength = socket.bytesWritten - 5000;
  });
  expect(socket.destroyed).toBe(true);
});

test('small writes that are under way at each tick do not keep a silent connection', () => {
  const { socket, pass } = watched();
  socket.writableLength = 50;
  pass(20, () => {
    socket.bytesWritten += 50;
  });
  expect(socket.destroyed).toBe(true);
});

test("a connection is kept while the kernel's send queue shrinks", async () => {
  const { socket, kernel } = watched();
  for (kernel.queued = 60_000; kernel.queued > 1000; kernel.queued -= 1000)
    await vi.advanceTimersByTimeAsync(1000);
  expect(socket.destroyed).toBe(false);
  await vi.advanceTimersByTimeAsync(28_000);
  expect(socket.destroyed).toBe(true);
});

test('the time in which this side does not read counts against no peer', () => {
  const { socket, pass } = watched();
  socket.isPaused = () => true;
  pass(60);
  expect(socket.destroyed).toBe(false);
});
