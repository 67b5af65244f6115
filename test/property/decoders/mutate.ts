/**
 * Makes foreign bytes of valid ones: changed, cut, repeated and joined; with lengths that lie; and,
 * where they are CBOR or JSON, with other values in them, up to lists and depths that nobody sends.
 */
import { decode as decodeCbor, encode as encodeCbor } from 'cborg';
import type { Prng } from '#base/prng.ts';

/** Bytes that were understood: a value, and how it is written. */
interface Structured {
  readonly value: unknown;
  readonly write: (value: unknown) => Uint8Array;
}

const writeJson = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value) ?? 'null');

function attempt(read: () => unknown): { readonly value: unknown } | null {
  try {
    return { value: read() };
  } catch {
    return null;
  }
}

function structureOf(bytes: Uint8Array): Structured | null {
  const json = attempt(() => JSON.parse(Buffer.from(bytes).toString('utf8')));
  if (json !== null) return { ...json, write: writeJson };
  const cbor = attempt(() => decodeCbor(bytes));
  return cbor === null ? null : { ...cbor, write: encodeCbor };
}

/** Values that break what a schema expects where a valid one stood. */
const intruders: readonly unknown[] = [
  null,
  true,
  -1,
  0.5,
  1e308,
  Number.MAX_SAFE_INTEGER,
  '',
  'x'.repeat(5000),
  '__proto__',
  '\u0000',
  '\ufffd',
  [],
  {},
  [[]],
  new Uint8Array(300),
  { __proto__: null, constructor: 1, toString: 2, length: 3 },
];

/** Most of them small: each step of the exponent is as likely as the next. */
const sizeOf = (prng: Prng): number => 2 ** prng.int(prng.chance(0.02) ? 18 : 11);

/** More of something than anybody sends. */
function swollen(prng: Prng, item: unknown): unknown {
  const size = sizeOf(prng);
  switch (prng.int(4)) {
    case 0:
      return 'a/.:{ '.charAt(prng.int(6)).repeat(size);
    case 1:
      return Object.fromEntries(Array.from({ length: size }, (_, i) => [`k${i}`, item]));
    default:
      return Array(size).fill(prng.pick([item, {}, [], '', 0]));
  }
}

/** The value with one part, somewhere inside, replaced. */
function intrude(prng: Prng, value: unknown): unknown {
  const isLeaf = value === null || typeof value !== 'object' || value instanceof Uint8Array;
  if (isLeaf || prng.chance(0.1))
    return prng.chance(0.1) ? swollen(prng, value) : prng.pick(intruders);
  if (Array.isArray(value)) {
    if (value.length === 0 || prng.chance(0.1)) return swollen(prng, value[0] ?? 1);
    const at = prng.int(value.length);
    return value.map((item, i) => (i === at ? intrude(prng, item) : item));
  }
  const key = prng.pick(Object.keys(value));
  const entries = Object.entries(value).flatMap(([name, item]) => {
    if (name !== key) return [[name, item]];
    return prng.chance(0.15) ? [] : [[name, intrude(prng, item)]];
  });
  return Object.fromEntries(entries);
}

/** Heads of lists, maps, tags and texts; each again and again nests, or lies about what follows. */
const openers = [0x81, 0x9f, 0xa1, 0xbf, 0xc1, 0xd8, 0x5b, 0x7b, 0x9b, 0xbb, 0xff, 0x00, 0x20];
const lies = ['ffffffff', '7fffffff', 'ffffffffffffffff', '001fffffffffffff', '00000000'];

function mutate(prng: Prng, bytes: Uint8Array, other: Uint8Array): Uint8Array {
  const out = Buffer.from(bytes);
  const [from, to] = [prng.int(out.length + 1), prng.int(out.length + 1)];
  switch (prng.int(9)) {
    case 0:
      return out.subarray(0, from);
    case 1:
      return Buffer.concat([out, out.subarray(from)]);
    case 2:
      return Buffer.concat([out.subarray(0, from), other.subarray(prng.int(other.length + 1))]);
    case 3:
      return Buffer.concat([out.subarray(0, from), out.subarray(to)]);
    case 4:
      out.subarray(from, from + prng.int(8)).fill(prng.int(256));
      return out;
    case 5: {
      const run = Buffer.alloc(sizeOf(prng), prng.pick(openers));
      return Buffer.concat([out.subarray(0, from), run, out.subarray(from)]);
    }
    case 6: {
      const lie = Buffer.from(prng.pick(lies), 'hex');
      return Buffer.concat([out.subarray(0, from), lie, out.subarray(from + lie.length)]);
    }
    default:
      for (let n = prng.int(4); n >= 0; n--) out[prng.int(out.length)] = prng.int(256);
      return out;
  }
}

/** Longer ones are bad enough as they are. */
const seedBytesMax = 8192;

/** Makes inputs out of these. */
export function createMutator(seeds: readonly Uint8Array[]): (prng: Prng) => Uint8Array {
  const known = seeds
    .filter(({ length }) => length <= seedBytesMax)
    .map((bytes) => ({ bytes, structure: structureOf(bytes) }));
  return (prng) => {
    const { bytes, structure } = prng.pick(known);
    const kind = prng.float();
    if (kind < 0.05) return Uint8Array.from({ length: prng.int(200) }, () => prng.int(256));
    if (structure === null || kind < 0.5) return mutate(prng, bytes, prng.pick(known).bytes);
    return structure.write(intrude(prng, structure.value));
  };
}
