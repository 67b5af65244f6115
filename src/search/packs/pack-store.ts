/** Stores packs as pinned content, and reads them from any node that has them. */

import { ReadableStream } from 'node:stream/web';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { Plan } from '#cluster/replica/commit.ts';
import type { AddEntry, AddedItem, ContentReads } from '#content/api.ts';
import { type PackedRow, packNameOf } from '../plan/packs.ts';
import { encodePack, packBytesMax } from './format.ts';

type StoredPack = AddedItem & { readonly commands: readonly SimpleCommand[] };

export interface PackContent extends Pick<ContentReads, 'cat'> {
  add(
    entries: AsyncIterable<AddEntry>,
    options: Copies & {
      readonly name: string;
      readonly bytesTotal: number;
      readonly idempotencyKey: null;
    },
    plan: (roots: readonly [StoredPack, ...StoredPack[]]) => Promise<Plan<CidText>>,
  ): Promise<{ readonly result: CidText }>;
}

/** Throws `unavailable` with the pack's CID and the cause. */
export type ReadPack = (cid: CidText) => Promise<Uint8Array>;

export interface PackStore {
  /** Pins the pack with as many copies as its source has. No row refers to it yet. */
  write(source: Copies & { readonly cid: CidText }, rows: readonly PackedRow[]): Promise<CidText>;
  readonly read: ReadPack;
}

const stallMsMax: Ms = 10_000;

/** An add describes its content in a row that users see. */
const withoutMetadata = (cid: CidText): SimpleCommand => ({
  type: 'index.rm',
  index: 'content_metadata',
  key: cid,
  expectedVersion: null,
});

export function createPackStore(content: PackContent, stop: AbortSignal): PackStore {
  async function readAll(cid: CidText, onProgress: () => void): Promise<Uint8Array> {
    const pieces: Uint8Array[] = [];
    for await (const piece of content.cat(cid, '', { span: { offset: 0, length: packBytesMax } })) {
      pieces.push(piece);
      onProgress();
    }
    return Buffer.concat(pieces);
  }

  return {
    write: async ({ cid, min, max }, rows) => {
      // A copy, because the engine takes over the buffer, which zlib may share.
      const bytes = new Uint8Array(await encodePack(rows));
      const entry = { path: 'pack', content: ReadableStream.from([bytes]) };
      const policy = { name: packNameOf(cid), min, max, expiresAtMs: null };
      const how = { ...policy, bytesTotal: bytes.length, idempotencyKey: null };
      const { result } = await content.add(ReadableStream.from([entry]), how, async ([pack]) => {
        const put = pinPut(pack.cid, policy, { bytes: pack.bytes, blocks: pack.blocks });
        return {
          commands: [put, ...pack.commands, withoutMetadata(pack.cid)],
          result: () => pack.cid,
        };
      });
      return result;
    },
    read: (cid) =>
      withDeadline(stallMsMax, 'its holders', (_, moved) => readAll(cid, moved), stop).catch(
        (thrown: unknown) => {
          throw new AgentError('unavailable', `the stored result ${cid}: ${errorText(thrown)}`);
        },
      ),
  };
}
