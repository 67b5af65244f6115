/** An engine on a real kubo beside an embedded one, and ways to look into that kubo's store. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { ContentEngine } from '#content/api.ts';
import { blockKey, cidText, parseCid } from '#content/ipld/cid-text.ts';
import { bytesOf, entriesOf, readAll } from '../conformance/content.ts';
import { serve } from '../http-server.ts';
import { introduce, linkTo, openLab } from './kubo-engines.ts';

export const kuboEngines = ['kubo', 'ipfs-cluster'] as const;

export const poll = <T>(ask: () => Promise<T> | T) => expect.poll(ask, { timeout: 30_000 });
export const v1 = (cid: string): string => cidText(parseCid(cid, 'cid'));
export const statusOf = async (on: ContentEngine, cid: string) => (await on.pinsOf([cid]))[0];
export const stateOf = async (on: ContentEngine, cid: string) => (await statusOf(on, cid))?.state;
export async function add(to: ContentEngine, seed: number, bytes = 1000): Promise<string> {
  const { cid } = await to.add(entriesOf({ f: bytesOf(seed, bytes) }), () => undefined);
  to.unclaimAdded([cid]);
  return cid;
}

export type KuboStore = Awaited<ReturnType<typeof openKuboStore>>;

export async function openKuboStore(name: (typeof kuboEngines)[number], hashOnRead = false) {
  const lab = await openLab();
  const kubo = await lab.kubo('a');
  if (hashOnRead) {
    await kubo.end();
    await kubo.ipfs('config', '--json', 'Datastore.HashOnRead', 'true');
    await kubo.restart();
  }
  const [engine, plain] = await Promise.all([
    lab.engine('a', name, linkTo(kubo.url)),
    lab.engine('plain', 'embedded', null),
  ]);
  introduce(engine, plain);

  /** The block's file in kubo; empty if there is none. */
  function fileOf(cid: string): string {
    const key = blockKey(parseCid(cid, 'cid')).slice(1);
    return globSync(join(kubo.folder, 'blocks', '*', `${key}.data`))[0] ?? '';
  }

  /** Calls kubo's API, which is faster than its command. */
  async function rpc(call: string): Promise<string> {
    const answer = await fetch(`${kubo.url}/api/v0/${call}`, { method: 'POST' });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${call}: ${text}`);
    return text;
  }

  return {
    lab,
    kubo,
    engine,
    /** An embedded engine without a kubo. */
    plain,
    fileOf,
    rpc,
    /** The root and the blocks below it. */
    blocksOf: async (cid: string): Promise<string[]> => {
      const lines = (await rpc(`refs?arg=${cid}&recursive=true&offline=true`)).split('\n');
      return [cid, ...lines.filter(Boolean).map((line) => JSON.parse(line).Ref)];
    },
    /** Overwrites the block's file with as many other bytes. */
    corrupt: (cid: string): void =>
      writeFileSync(fileOf(cid), Buffer.alloc(readFileSync(fileOf(cid)).length, 0xff)),
    ipfsAdd: (seed: number, bytes: number, ...flags: string[]): Promise<string> => {
      const file = join(lab.base, `file-${seed}`);
      writeFileSync(file, bytesOf(seed, bytes));
      return kubo.ipfs('add', '-Q', ...flags, file);
    },
    eventsOf: (type: string) => lab.events.filter((event) => event.type === type),
    /** Links the engine through a proxy. `before` sees each call, and may answer in kubo's place. */
    intercept: async (before: (url: string) => Promise<string | undefined>, ownsRepo = true) => {
      const proxy = await serve(async (request, response) => {
        const { url = '', headers } = request;
        const gone = new AbortController();
        response.once('close', () => gone.abort());
        try {
          const body = await readAll(request);
          const own = await before(url);
          if (own !== undefined) return void response.end(own);
          const type = { 'content-type': headers['content-type'] ?? 'text/plain' };
          const how = { method: 'POST', headers: type, body, signal: gone.signal };
          const answer = await fetch(`${kubo.url}${url}`, how);
          const bytes = Buffer.from(await answer.arrayBuffer());
          response.writeHead(answer.status).end(bytes);
        } catch {
          response.destroy();
        }
      });
      engine.setKubo({ ...linkTo(proxy.url), ownsRepo });
      // The engine has the new link once it has answered a later call.
      await engine.usage();
      return async (): Promise<void> => {
        engine.setKubo(linkTo(kubo.url));
        await engine.usage();
        await proxy.close();
      };
    },
  };
}
