/** The checksums that a client may declare, and that of an object which is made of parts. */
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { Crc32c, Crc64Nvme } from '@aws-sdk/checksums/crc';
import {
  type Checksum,
  type ChecksumAlgorithm,
  checksumAlgorithms,
} from '#base/wire/files/object-info.ts';
import { S3Error } from '#files/buckets/error.ts';
import type { XmlFields } from './xml-writer.ts';

export const checksumPrefix = 'x-amz-checksum-';

/** The polynomials with their bits reversed, and their widths. */
const crcs: Partial<Record<ChecksumAlgorithm, { polynomial: bigint; bytes: number }>> = {
  crc32: { polynomial: 0xedb88320n, bytes: 4 },
  crc32c: { polynomial: 0x82f63b78n, bytes: 4 },
  crc64nvme: { polynomial: 0x9a6c9329ac4bc9b5n, bytes: 8 },
};

export const isCrc = (algorithm: ChecksumAlgorithm): boolean => algorithm in crcs;

export function algorithmOf(text: string): ChecksumAlgorithm {
  const algorithm = checksumAlgorithms.find((one) => one === text.toLowerCase());
  if (algorithm !== undefined) return algorithm;
  const known = checksumAlgorithms.join(', ');
  throw new S3Error('NotImplemented', `the checksum ${text} is not served; use one of ${known}`);
}

export interface Hasher {
  update(bytes: Uint8Array): unknown;
  digest(): Promise<Uint8Array> | Uint8Array;
}

export function createHasher(algorithm: ChecksumAlgorithm): Hasher {
  if (algorithm === 'crc32c') return new Crc32c();
  if (algorithm === 'crc64nvme') return new Crc64Nvme();
  if (algorithm !== 'crc32') return createHash(algorithm);
  let value = 0;
  return {
    update: (bytes) => {
      // zlib takes an empty buffer without memory for a request to begin again.
      if (bytes.length > 0) value = crc32(bytes, value);
    },
    digest: () => Buffer.from(value.toString(16).padStart(8, '0'), 'hex'),
  };
}

export const base64Of = async (hasher: Hasher): Promise<string> =>
  Buffer.from(await hasher.digest()).toString('base64');

/** The checksum in a request's headers, or null. */
export function declaredIn(headers: ReadonlyMap<string, string>): Checksum | null {
  const named = [...headers].filter(
    ([name]) => name.startsWith(checksumPrefix) && !/-(algorithm|type|mode)$/.test(name),
  );
  if (named.length > 1) throw new S3Error('InvalidRequest', 'a request takes only one checksum');
  const [[name, value] = []] = named;
  if (name === undefined || value === undefined) return null;
  return { algorithm: algorithmOf(name.slice(checksumPrefix.length)), value };
}

export const elementOf = (algorithm: ChecksumAlgorithm): string =>
  `Checksum${algorithm.toUpperCase()}`;

export const checksumTypeOf = (isComposite: boolean): string =>
  isComposite ? 'COMPOSITE' : 'FULL_OBJECT';

type OptionalChecksum = Checksum | null | undefined;

export const partChecksumXml = (checksum: OptionalChecksum): XmlFields =>
  checksum ? { [elementOf(checksum.algorithm)]: checksum.value } : {};

export const checksumXml = (checksum: OptionalChecksum): XmlFields =>
  checksum
    ? { ...partChecksumXml(checksum), ChecksumType: checksumTypeOf(checksum.value.includes('-')) }
    : {};

export const partChecksumHeaders = (checksum: OptionalChecksum): Record<string, string> =>
  checksum ? { [checksumPrefix + checksum.algorithm]: checksum.value } : {};

export const checksumHeaders = (checksum: OptionalChecksum): Record<string, string> => ({
  ...partChecksumHeaders(checksum),
  ...(checksum && { [`${checksumPrefix}type`]: checksumTypeOf(checksum.value.includes('-')) }),
});

interface PartChecksum {
  readonly bytes: number;
  /** In base64. */
  readonly value: string;
}

/** The CRC of joined data follows from the CRCs and lengths of its pieces, by GF(2) arithmetic. */
function joinedCrc(
  parts: readonly PartChecksum[],
  { polynomial, bytes }: { polynomial: bigint; bytes: number },
) {
  const one = 1n << BigInt(8 * bytes - 1);

  function times(a: bigint, b: bigint): bigint {
    let product = 0n;
    let shifted = b;
    for (let bit = one; bit > 0n; bit >>= 1n) {
      if (a & bit) product ^= shifted;
      shifted = (shifted >> 1n) ^ (shifted & 1n ? polynomial : 0n);
    }
    return product;
  }

  /** Multiplying by the n-th of these appends 2^n zero bytes. */
  const powers = [one >> 8n];
  for (let power = one >> 8n; powers.length < 34; powers.push(power)) power = times(power, power);
  let crc = 0n;
  for (const part of parts) {
    for (const [n, power] of powers.entries())
      if ((BigInt(part.bytes) >> BigInt(n)) & 1n) crc = times(crc, power);
    crc ^= BigInt(`0x${Buffer.from(part.value, 'base64').toString('hex')}`);
  }
  return Buffer.from(crc.toString(16).padStart(2 * bytes, '0'), 'hex').toString('base64');
}

export async function checksumOfParts(
  { algorithm, isComposite }: { algorithm: ChecksumAlgorithm; isComposite: boolean },
  parts: readonly PartChecksum[],
): Promise<Checksum> {
  const crc = crcs[algorithm];
  if (crc !== undefined && !isComposite) return { algorithm, value: joinedCrc(parts, crc) };
  const hasher = createHasher(algorithm);
  for (const { value } of parts) hasher.update(Buffer.from(value, 'base64'));
  return { algorithm, value: `${await base64Of(hasher)}-${parts.length}` };
}
