/** Decoders of what people and their programs send: tokens, keys, requests, archives, content. */

import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { decode as decodeCbor } from 'cborg';
import { attributesOfField } from '#api/http/compat/go-attributes.ts';
import { filesOf } from '#api/http/compat/multipart.ts';
import { negotiate } from '#api/http/gateway/formats.ts';
import { pathOfUri } from '#api/http/gateway/uri-path.ts';
import { isTooDeep, lossOf } from '#api/http/server/json-body.ts';
import { rangesMax, spansOf } from '#api/http/server/ranges.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { decodeChunks } from '#api/s3/chunked-body.ts';
import { withFormBody } from '#api/s3/form-body.ts';
import { readFormPolicy } from '#api/s3/form-policy.ts';
import { malformedXml, readXml } from '#api/s3/xml-reader.ts';
import { AgentError } from '#base/error.ts';
import { detectMediaType } from '#base/system/media-type.ts';
import { parseXml } from '#base/wire/encoding/xml.ts';
import { decodeJoinToken } from '#base/wire/trust/join-token.ts';
import { parseNetworkKey } from '#base/wire/trust/network-key.ts';
import { linesOf } from '#cli/lines.ts';
import { pinItems } from '#cli/pin-import.ts';
import { readPinLine } from '#cli/pin-lists/entry.ts';
import { attributeFields } from '#content/ipld/attributes.ts';
import { readNames } from '#content/ipld/entry-path.ts';
import { codecOf, transcode } from '#content/ipld/ipld-codecs.ts';
import { decodeEntryNode } from '#content/ipld/objects/object-node.ts';
import { headersAt, parseHeaders } from '#content/ipld/site/headers-file.ts';
import { sitePathOf } from '#content/ipld/site/path-pattern.ts';
import { locationOf, outcomesOf, parseRedirects } from '#content/ipld/site/redirects-file.ts';
import { readTar } from '#content/ipld/tar-folder.ts';
import { ipnsIdOf } from '#content/ipns/ipns-id.ts';
import { readNameKey, verifyRecord } from '#content/ipns/records.ts';
import { readBucketPolicy } from '#files/buckets/policy-document.ts';
import { pinTargetOf } from '#files/pins/references.ts';
import { metadataCommand } from '#replication/plan/metadata.ts';
import { extract } from '#search/extract/extract-text.ts';
import { withPdfium } from '#search/extract/formats/pdfium.ts';
import { linkTarget } from '#search/plan/links.ts';
import { createTestAgent, token } from '../../unit/api/http/test-agent.ts';
import type { Decode, Decoders } from './decoder.ts';

// Loading the library is no cost of the first PDF.
await withPdfium(() => undefined);

const asText =
  (decode: (text: string) => unknown): Decode =>
  (bytes) =>
    decode(Buffer.from(bytes).toString('utf8'));

/** Only what the usual parser takes is looked at for losses. */
function readJsonBody(text: string): unknown {
  if (isTooDeep(text)) throw new AgentError('bad-request', 'too deep');
  try {
    JSON.parse(text);
  } catch (cause) {
    throw new AgentError('bad-request', 'no JSON', { cause });
  }
  return lossOf(text);
}

const asBody =
  (read: (content: AsyncIterable<Uint8Array>) => Promise<unknown>): Decode =>
  (bytes) =>
    read(Readable.from([bytes]));

async function readArchive(bytes: Uint8Array): Promise<void> {
  for await (const { path, content } of readTar(Readable.from([bytes]))) {
    if (path !== null) readNames(path);
    for await (const _ of content ?? []);
  }
}

const contentOf = (head: Uint8Array) =>
  metadataCommand({
    cid: 'c',
    name: 'n.md',
    bytes: 1,
    blocks: 1,
    files: 1,
    directory: false,
    labels: {},
    addedAtMs: 1,
    addedBy: 'm1',
    head,
    paths: [],
  });

/** The spans lie within the file, and together are no longer than it. */
function readRanges(range: string): void {
  const size = 1000;
  const request = { method: 'GET', headers: { range } };
  const spans = spansOf({ request, reply: { header: () => undefined } } as never, '"tag"', size);
  assert(spans.length <= rangesMax);
  assert(spans.reduce((sum, { length }) => sum + length, 0) <= size);
  for (const { offset, length } of spans)
    assert(offset >= 0 && length > 0 && offset + length <= size);
}

/** The path fits into a `Location` header, and a browser that follows it stays below its root. */
function readUri(uri: string): void {
  const path = pathOfUri(uri, ['ipfs', 'ipns']);
  const [root] = /^\/ip[fn]s\/[\w.-]+/.exec(path) ?? [];
  const gateway = 'https://gateway.example';
  assert.match(path, /^[!-~]+$/);
  assert(root !== undefined && new URL(path, gateway).href.startsWith(gateway + root));
}

/** The mode has only permission bits, and the attributes can be encoded. */
function readFileAttributes(field: string): void {
  const attributes = attributesOfField(field, { mode: true, mtime: true }) ?? {};
  const { mode = 0 } = attributes;
  assert.equal(mode, mode & 0o7777);
  attributeFields(attributes);
}

/** It signed the record in the corpus. */
const corpusKey = 'k51qzi5uqu5dghujcalhghmu22maey44gftlv5ypj5g1m2igouoeuxf3k4kycw';

export const fromPeople: Decoders = {
  decodeEntryNode,
  decodeChunks: asBody((content) => Array.fromAsync(decodeChunks(content, null, new Map()))),
  readXml: asBody((content) => readXml({ open: () => ({ content }) } as never, 'Delete', 2 ** 22)),
  parseXml: (bytes) => parseXml(Buffer.from(bytes), malformedXml),
  readFormPolicy: asText(readFormPolicy),
  readBucketPolicy: asText((text) => readBucketPolicy('b', text)),
  readForm: asBody((body) =>
    withFormBody(body, 'multipart/form-data; boundary=b', ({ file }) => Array.fromAsync(file)),
  ),
  readContent: contentOf,
  decodeJoinToken: asText(decodeJoinToken),
  parseNetworkKey: asText(parseNetworkKey),
  parseCid: asText(pinTargetOf),
  readPinLine: asText((line) => readPinLine(line, 1)),
  readPinList: (bytes) => Readable.from(pinItems(Readable.from([bytes]))).toArray(),
  transcodeNode: (bytes) => transcode(bytes, codecOf('dag-json'), codecOf('dag-cbor')),
  readMultipart: async (bytes) => {
    const files = filesOf(Readable.from([Buffer.from(bytes)]), 'multipart/form-data; boundary=b');
    for await (const { content } of files) for await (const _ of content ?? []);
  },
  parseRedirects: asText((text) =>
    outcomesOf(parseRedirects(text).rules, sitePathOf('/a/b')).map((one) =>
      locationOf(one, '?d=1'),
    ),
  ),
  parseHeaders: asText((text) => headersAt(parseHeaders(text).rules, sitePathOf('/a/b.js'))),
  negotiate: asText((accept) => negotiate({}, accept)),
  readRanges: asText(readRanges),
  readUri: asText(readUri),
  readFileAttributes: asText(readFileAttributes),
  ipnsIdOf: asText(ipnsIdOf),
  readNameKey,
  verifyRecord: (bytes) => verifyRecord(corpusKey, bytes),
  extractText: async (bytes) => {
    await extract(bytes, await detectMediaType('', bytes));
  },
  readLinks: asText((link) => linkTarget(link, { cid: 'c', path: 'a/b' }, new Set())),
  readLines: (bytes) => Readable.from(linesOf(Readable.from([bytes]), 1000)).toArray(),
  readJsonBody: asText(readJsonBody),
};

const verbs = ['GET', 'PUT', 'POST', 'DELETE'] as const;

/** Method, path and body of a request; bytes that are no such three are the body of a write. */
function requestOf(bytes: Uint8Array) {
  try {
    const [method, url, payload] = decodeCbor(bytes) as [string, string, object | undefined];
    const verb = verbs.find((one) => one === method) ?? 'POST';
    return { method: verb, url: `/${url}`.replace('//', '/'), payload: JSON.stringify(payload) };
  } catch {
    return { method: 'PUT', url: '/v1/index/embeddings/k', payload: Buffer.from(bytes) } as const;
  }
}

/** A whole status port, whose agent keeps nothing. */
export function openRequestDecoder(): { readonly decoders: Decoders; close(): Promise<void> } {
  const agent = createTestAgent();
  agent.propose = async () => ({ ok: true, index: 1, version: 1, value: null });
  const bugs: unknown[] = [];
  const port = createHttpServer(agent, {
    host: '127.0.0.1',
    port: 0,
    names: [],
    version: '0',
    onBug: (error) => bugs.push(error),
  });
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  return {
    decoders: {
      readArchive,
      answerRequest: async (bytes) => {
        const asked = { ...requestOf(bytes), headers };
        const { statusCode, body, raw } = await port.server.inject(asked);
        // As a socket does; until then a body is waited for.
        raw.req.emit('close');
        const [bug] = bugs.splice(0);
        if (bug !== undefined) throw bug;
        if (statusCode >= 400) throw new AgentError('bad-request', body.slice(0, 1000));
      },
    },
    close: port.close,
  };
}
