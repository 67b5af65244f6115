/** The responses that give blocks as they are stored: one block, an IPLD document, or a CAR. */

import { ProblemError, wrongField } from '#base/problem-error.ts';
import { codecNames, dagCborCode, dagJsonCode } from '#content/ipld/cid-text.ts';
import { dagJsonTextOf } from '#content/ipld/dag.ts';
import { sizeOf } from '#content/ipld/file-bytes.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import { carStream } from '#content/ipld/scoped-car.ts';
import { sendBytes, startReading } from '../server/byte-range.ts';
import { carOptionsOf, type Format, formatTypes, isStoredAs } from './formats.ts';
import { documentPage } from './pages.ts';
import {
  type Found,
  nameAs,
  redirectToSlash,
  sendPage,
  smallBytes,
  titleOf,
  unlessCached,
  urlPathOf,
} from './response.ts';

export function sendBlock(found: Found, format: Format = 'raw'): Promise<unknown> {
  const { blocks, target } = found;
  const etag = `"${target}.${format}"`;
  const ending = format === 'raw' ? 'bin' : format.replace('dag-', '');
  return unlessCached(found, etag, async () => {
    const block = await blocks.load(target);
    found.reader.reserve(block.length);
    found.reader.reserveBlock(block.length);
    blocks.rememberLinks(target, block);
    nameAs(found, ending === 'json' ? 'inline' : 'attachment', `${target}.${ending}`);
    const type = formatTypes[format];
    return sendBytes(found, { etag, type, size: block.length }, async function* (span) {
      yield span === undefined ? block : block.subarray(span.offset, span.offset + span.length);
    });
  });
}

/** A block as JSON or CBOR. Nothing is converted to another codec, as in kubo. */
export async function sendDocument(found: Found): Promise<unknown> {
  const { request, query, target, format, remainder, blocks } = found;
  const codec = codecNames.get(target.code) as Format;
  if (remainder.length > 0) {
    const text = `${titleOf(found)} is a value inside a block; a path ends at a link`;
    throw new ProblemError('bad-request', text, { status: 501 });
  }
  if (format !== null) {
    if (isStoredAs(target.code, format)) return sendBlock(found, format);
    const text = `${target} is ${codec}, and is not converted to ${format}; use format=raw`;
    throw new ProblemError('bad-request', text, { status: format.startsWith('dag-') ? 406 : 400 });
  }
  const hasLinks = target.code === dagCborCode || target.code === dagJsonCode;
  const isBrowser = request.headers.accept?.includes('text/html') && query.download !== 'true';
  if (!hasLinks || !isBrowser) return sendBlock(found, codec);
  const render = async (): Promise<string> =>
    documentPage(titleOf(found), dagJsonTextOf(target, await blocks.load(target)));
  return redirectToSlash(found) ?? sendPage(found, `"DagIndex-${target}"`, render);
}

/** The offsets that `entity-bytes` names. A negative one counts from the end. */
async function entityBytes(found: Found): Promise<[first: number, last: number] | null> {
  const text = found.query['entity-bytes'];
  if (text === undefined) return null;
  const size = sizeOf(await loadEntry(found.target, found.blocks.load));
  const [first = 0, last = 0] = text.split(':').map((part) => {
    if (part === '*') return Infinity;
    return Number(part) < 0 ? Math.max(0, size + Number(part)) : Number(part);
  });
  if (first <= last) return [first, last];
  throw wrongField('query.entity-bytes', text, 'It takes a first byte that is not after the last');
}

export async function sendCar(found: Found): Promise<unknown> {
  const { request, reply, query, start, names } = found;
  const { 'car-dups': dups = 'n', 'car-order': order = 'dfs' } = carOptionsOf(query, found);
  const bytes = await entityBytes(found);
  const scope = bytes === null ? query['dag-scope'] : 'entity';
  const variant = [urlPathOf(`/ipfs/${start}`, names), 'car', scope, ...(bytes ?? []), dups];
  if (order !== 'dfs') variant.push(order);
  return unlessCached(found, `W/"${variant.join('.')}"`, async () => {
    found.reader.reservePipe(scope === 'block' ? smallBytes : Infinity);
    const wanted = { scope, bytes, hasDuplicates: dups === 'y' };
    const car = carStream(found.blocks.load, found, wanted, found.reader.share);
    const body = request.method === 'HEAD' ? undefined : await startReading(car);
    const name = [start, ...names.slice(-1)].join('_');
    nameAs(found, 'attachment', `${name}.car`);
    reply.header('accept-ranges', 'none');
    return reply.type(`${formatTypes.car}; version=1; order=${order}; dups=${dups}`).send(body);
  });
}
