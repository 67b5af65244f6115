/**
 * Verifies the checksums that a request declares for its body: `Content-MD5`, `Content-Digest` and
 * `Repr-Digest` (RFC 9530), and the older `Digest`. No route takes an encoded or partial body, so
 * all of them cover the same bytes.
 */
import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { wrongField } from '#base/problem-error.ts';

const fields = ['Content-MD5', 'Content-Digest', 'Repr-Digest', 'Digest'];
const lowerFields = fields.map((field) => field.toLowerCase());

/** Node's names of the hash functions, by their names in a field. */
const algorithms: ReadonlyMap<string, string> = new Map([
  ['sha-512', 'sha512'],
  ['sha-256', 'sha256'],
  ['sha', 'sha1'],
  ['md5', 'md5'],
]);

interface Digest {
  readonly field: string;
  readonly algorithm: string;
  readonly base64: string;
}

/** Throws unless the field has a checksum that can be verified. Unknown ones beside it pass. */
function digestsIn(field: string, value: string): Digest[] {
  const members = field === 'Content-MD5' ? [`md5=${value}`] : value.split(',');
  const digests = new Map<string, Digest>();
  for (const member of members) {
    const [, name = '', base64 = ''] = /^\s*([\w-]+)=:?([^:;\s]*)/.exec(member) ?? [];
    const algorithm = algorithms.get(name.toLowerCase());
    if (algorithm !== undefined) digests.set(algorithm, { field, algorithm, base64 });
  }
  if (digests.size > 0) return [...digests.values()];
  throw wrongField(field, value, `It takes one of ${[...algorithms.keys()].join(', ')}`);
}

function digestsOf(headers: IncomingHttpHeaders): Digest[] {
  if (/digest|content-md5/i.test(headers.trailer ?? ''))
    throw wrongField('Trailer', headers.trailer, 'A checksum is verified only as a header');
  const digests = fields.flatMap((field) => {
    const value = headers[field.toLowerCase()];
    return value === undefined ? [] : digestsIn(field, String(value));
  });
  const [first] = digests;
  // Each file of a form is stored before the next is read.
  if (first !== undefined && /^multipart\//i.test(headers['content-type'] ?? ''))
    throw wrongField(first.field, first.base64, 'The checksum of a form is not supported');
  return digests;
}

/** Holds the last chunk back until the checksums match, so no reader sees a whole wrong body. */
async function* verified(body: Readable, digests: readonly Digest[]): AsyncGenerator<Uint8Array> {
  const hashes = digests.map((digest) => ({ ...digest, hash: createHash(digest.algorithm) }));
  let held: Uint8Array | null = null;
  for await (const chunk of body.iterator({ destroyOnReturn: false })) {
    for (const { hash } of hashes) hash.update(chunk);
    if (held !== null) yield held;
    held = chunk;
  }
  for (const { field, algorithm, base64, hash } of hashes) {
    const actual = hash.digest();
    if (!actual.equals(Buffer.from(base64, 'base64')))
      throw wrongField(field, base64, `The body's ${algorithm} is ${actual.toString('base64')}`);
  }
  if (held !== null) yield held;
}

/** A `preParsing` hook. A body that does not match ends with a `bad-request` error. */
export function checkDigests(
  { headers }: FastifyRequest,
  _reply: FastifyReply,
  body: Readable,
  done: (error: null, body: Readable) => void,
): void {
  const hasNone = headers.trailer === undefined && !lowerFields.some((field) => field in headers);
  const digests = hasNone ? [] : digestsOf(headers);
  if (digests.length === 0) done(null, body);
  else done(null, Readable.from(verified(body, digests), { objectMode: false }));
}
