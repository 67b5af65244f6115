/** An engine whose thread can't be made at first: the system has none to give. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { expect, test, vi } from 'vitest';
import { createEmbeddedEngine, spawnContentWorker } from '#content/thread/embedded-engine.ts';

test('it is tried again until there is one', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-content-'));
  const told: string[] = [];
  let tries = 0;
  const engine = createEmbeddedEngine(
    {
      report: ({ type }) => told.push(type),
      spawn: (options) => {
        tries += 1;
        if (tries === 1) throw new Error('no thread');
        return spawnContentWorker(options);
      },
    },
    { dir, listen: ['/ip4/127.0.0.1/tcp/0'], networkKey: 'ef'.repeat(32) },
  );
  try {
    await expect(engine.start()).rejects.toThrow('no thread');
    await vi.waitFor(() => expect(told).toEqual(['content-died', 'content-restarted']), 30_000);
    expect(engine.provider().peerId).not.toBe('');
  } finally {
    await engine.stop();
    rmSync(dir, { recursive: true, force: true });
  }
});

test('a thread that throws at its start is unavailable, not an internal error', async () => {
  const spawn = () => new Worker('throw new Error("a broken build")', { eval: true });
  const engine = createEmbeddedEngine(
    { report: () => undefined, spawn },
    { dir: tmpdir(), listen: [], networkKey: 'ef'.repeat(32) },
  );
  await expect(engine.start().finally(engine.stop)).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining('a broken build'),
  });
});
