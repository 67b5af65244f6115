/**
 * Runs each form of `restore` on a fake cluster's target, and reads the files that arrived. A stand-in
 * for the running agent takes the uploads, with the agent's own checks of a CAR.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { CID } from 'multiformats/cid';
import { expect, onTestFinished } from 'vitest';
import { present } from '#base/assert.ts';
import { openStorage } from '#content/copies/content-storage.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { readWholeCar } from '#content/ipld/car-import.ts';
import { blockKey, matchesKey } from '#content/ipld/cid-text.ts';
import { childrenOf, sourceOf } from '#content/ipld/folder-entries.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import { serve } from '../../../http-server.ts';
import type { Fake, Files } from './fake-cluster.ts';

/** The files that can be read, and have the right bytes. */
async function filesOf(cid: CID, load: BlockLoader, path: string[] = []): Promise<Files> {
  const bytes = await load(cid).catch(() => null);
  if (bytes === null) return {};
  expect(await matchesKey(blockKey(cid), bytes)).toBe(true);
  const entry = await loadEntry(cid, load);
  if (entry.type !== 'directory') return { [path.join('/')]: `${cid}` };
  const files = {};
  for await (const child of childrenOf(entry, sourceOf(load)))
    Object.assign(files, await filesOf(child.cid, load, [...path, child.name]));
  return files;
}

/** The CIDs of names. */
export type Roots = Readonly<Record<string, string>>;

async function filesOfAll(roots: Roots, load: BlockLoader): Promise<Record<string, Files>> {
  const all: Record<string, Files> = {};
  for (const [name, cid] of Object.entries(roots)) all[name] = await filesOf(CID.parse(cid), load);
  return all;
}

export async function restoreForms(fake: Fake) {
  const received = new Map<string, Uint8Array>();
  const load: BlockLoader = async (cid) => present(received.get(blockKey(cid)), 'a block');
  let lacking: Roots = {};

  async function take(car: IncomingMessage): Promise<object> {
    const blocks = new Map<string, Uint8Array>();
    const [root] = await readWholeCar(
      car,
      async (key, bytes) => void blocks.set(key, Buffer.from(bytes)),
      async (key) => present(blocks.get(key), 'a block'),
    );
    for (const [key, bytes] of blocks) received.set(key, bytes);
    return { cid: `${root}`, version: 1, cids: [] };
  }

  async function answerTo(request: IncomingMessage): Promise<unknown> {
    const path = String(request.url).replace(/\?.*/, '');
    const names = Object.entries(lacking).map(([name, cid]) => ({ name, cid }));
    if (path === '/v1/names') return { names, next: null };
    if (path === '/v1/pins')
      return { pins: names.map((one) => ({ ...one, bytes: 1, copies: [] })), next: null };
    if (path === '/v1/backup/lacking') return json(request);
    if (path.endsWith('/content')) return take(request);
    return request.method === 'GET' ? null : {};
  }

  const agent = await serve((request, response) => {
    const send = (status: number, body: unknown) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    const refuse = (status: number, code: string) =>
      send(status, { status, code, title: code, detail: code });
    answerTo(request).then(
      (answer) => (answer === null ? refuse(404, 'not-found') : send(200, answer)),
      () => refuse(400, 'bad-request'),
    );
  });
  onTestFinished(agent.close);

  function into(...flags: string[]) {
    received.clear();
    return fake.json('restore', ...flags, '--url', agent.url, '--token', 'token');
  }

  return {
    /** What `only` prints for a person. */
    textOfOnly: async (what: string) =>
      (await fake.cli('restore', '--only', what, '--url', agent.url, '--token', 'token')).out,
    /** Into a cluster without that name. */
    async only(what: string, ...flags: string[]) {
      const ended = await into('--only', what, ...flags);
      const [one] = ended.restored ?? [];
      return { ...ended, ...one, files: one ? await filesOf(CID.parse(one.cid), load) : {} };
    },
    /** Into a cluster that has these names, and no block. */
    async missing(roots: Roots) {
      lacking = roots;
      return { ...(await into('--missing')), files: await filesOfAll(roots, load) };
    },
    async whole(roots: Roots, ...flags: string[]) {
      const data = mkdtempSync(join(fake.scratch, 'data-'));
      const ended = await fake.json('restore', '--data', data, ...flags);
      const { db, store } = openStorage({}, { dir: join(data, 'content') });
      try {
        return {
          ...ended,
          files: await filesOfAll(roots, async (cid) => store.get(blockKey(cid))),
        };
      } finally {
        db.close();
        rmSync(data, { recursive: true });
      }
    },
  };
}
