/** An HTTP archive of one snapshot, which redirects from `/latest` and serves ranges. */
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { serve } from '../../../http-server.ts';

/** `head`, and then `padding` again and again. So gigabytes need no room. */
export interface ArchivedFile {
  readonly head: Buffer;
  readonly padding?: Buffer;
  readonly paddings?: number;
}

const sizeOf = ({ head, padding, paddings = 0 }: ArchivedFile): number =>
  head.length + paddings * (padding?.length ?? 0);

export async function startArchive(first: ArchivedFile) {
  let file = first;
  let edition = 0;
  const state = {
    sentBytes: 0,
    /** The offset of each request for the file. */
    offsets: [] as number[],
    /** Connections are closed at these offsets, once each. */
    breaks: [] as number[],
    /** No byte beyond this offset is sent, and the connection stays open. */
    stallsAt: Number.POSITIVE_INFINITY,
  };

  function* partsOf(served: ArchivedFile, from: number, to: number): Generator<Buffer> {
    const { head, padding = head } = served;
    for (let at = from; at < to;) {
      const rest =
        at < head.length
          ? head.subarray(at)
          : padding.subarray((at - head.length) % padding.length);
      const part = rest.subarray(0, to - at);
      at += part.length;
      state.sentBytes += part.length;
      yield part;
    }
  }

  const server = await serve(async ({ url, headers }, response) => {
    if (url?.startsWith('/latest')) return response.writeHead(302, { location: '/file' }).end();
    const etag = `"${edition}"`;
    const total = sizeOf(file);
    const asked = Number(/^bytes=(\d+)-$/.exec(headers.range ?? '')?.[1] ?? 0);
    const from = (headers['if-range'] ?? etag) === etag ? asked : 0;
    state.offsets.push(from);
    const range = from > 0 && { 'content-range': `bytes ${from}-${total - 1}/${total}` };
    response.writeHead(range ? 206 : 200, { etag, 'content-length': total - from, ...range });
    const { stallsAt } = state;
    const to = Math.min(state.breaks.find((at) => at > from) ?? total, stallsAt);
    const parts = Readable.from(partsOf(file, from, to), { highWaterMark: 1 });
    await pipeline(parts, response, { end: to === total });
    if (to === total || to === stallsAt) return undefined;
    state.breaks = state.breaks.filter((at) => at !== to);
    return response.socket?.end();
  });

  return Object.assign(state, {
    url: `${server.url}/latest`,
    close: server.close,
    size: () => sizeOf(file),
    /** Ends a stall by closing its connection. */
    goOn: (): void => {
      state.stallsAt = Number.POSITIVE_INFINITY;
      server.server.closeAllConnections();
    },
    publish: (next: ArchivedFile): void => {
      file = next;
      edition += 1;
      Object.assign(state, { sentBytes: 0, offsets: [] });
    },
  });
}
