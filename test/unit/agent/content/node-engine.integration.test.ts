/** What a node's configuration makes of its content engine. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createNodeEngine, type NodeEngineDeps } from '#agent/content/node-engine.ts';
import { type Config, loadConfig } from '#cluster/config/config.ts';
import { freePorts } from '../../../e2e/ports.ts';

/** An engine as the configuration wants it, with these settings of content. */
async function openEngine(content: Partial<Config['content']>, events: string[] = []) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-engine-'));
  const flags = { role: 'worker', meshHost: '127.0.0.1', announce: '/dns4/w1.example/tcp/4101' };
  const config = loadConfig({ file: null, env: {}, flags, certified: () => ({}) });
  const engine = createNodeEngine(
    {
      node: {
        networkKeys: { keys: () => 'ef'.repeat(32), onChange: () => undefined },
        certificate: () => ({ role: 'worker' }),
        directory: { onChange: () => undefined },
      },
      config: { ...config, content: { ...config.content, ...content } },
      folder: { contentDir: join(dir, 'content'), catalogDir: dir },
      event: (type: string) => events.push(type),
    } as unknown as NodeEngineDeps,
    () => undefined,
  );
  onTestFinished(async () => {
    await engine.stop();
    rmSync(dir, { recursive: true, force: true });
  });
  await engine.start();
  return engine;
}

test('a content host with a port of its own is announced as the mesh is', async () => {
  const [port = 0] = await freePorts(1);
  const { addresses } = (await openEngine({ port })).provider();
  expect(addresses).toEqual([expect.stringContaining(`/dns4/w1.example/tcp/${port}`)]);
  // Nobody can let a port through that is another one at each start.
  const events: string[] = [];
  const other = (await openEngine({ port: 0 }, events)).provider();
  expect(other.addresses).toEqual([expect.stringContaining('/ip4/127.0.0.1/tcp/')]);
  expect(events).toEqual(['content-not-announced']);
});

test('the engine keeps to the bytes that the configuration allows it', async () => {
  const engine = await openEngine({ storeBytesMax: 1_048_576 });
  expect((await engine.usage()).bytesFree).toBe(1_048_576);
});
