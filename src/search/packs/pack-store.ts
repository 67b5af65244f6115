/** Stores packs as pinned content, and reads them from any node that has them. */
import { ReadableStream } from 'node:stream/web';
import type { CidText, Ms } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import type { Copies } from '../../catalog/pin-request.ts';
import type { AddEntry, Span } from '../../content/api.ts';
import { withDeadline } from '../../system/deadline.ts';
import type { CommandResult, SimpleCommand } from '../../wire/command.ts';
import { type PackedRow, packNameOf } from '../plan/packs.ts';
import { encodePack, packBytesMax } from './format.ts';

export interface PackContent {
  cat(cid: CidText, path: string, span?: Span): AsyncIterable<Uint8Array>;
  add(
    entries: AsyncIterable<AddEntry>,
    options: Copies & {
      readonly name: string;
      readonly bytesTotal: number;
      readonly idempotencyKey: null;
      readonly alongside: (cid: CidText) => SimpleCommand;
    },
  ): Promise<{ readonly item: { readonly cid: CidText }; readonly result: CommandResult }>;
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
    for await (const piece of content.cat(cid, '', { offset: 0, length: packBytesMax })) {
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
      const { item, result } = await content.add(ReadableStream.from([entry]), {
        name: packNameOf(cid),
        bytesTotal: bytes.length,
        min,
        max,
        idempotencyKey: null,
        alongside: withoutMetadata,
      });
      if (!result.ok) throw new AgentError(result.code, result.detail);
      return item.cid;
    },
    read: (cid) =>
      withDeadline(stallMsMax, 'its holders', (_, moved) => readAll(cid, moved), stop).catch(
        (thrown: unknown) => {
          throw new AgentError('unavailable', `the stored result ${cid}: ${errorText(thrown)}`);
        },
      ),
  };
}
