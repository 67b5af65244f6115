/**
 * Verifies a Filecoin snapshot in one pass and constant memory. It is a CAR of version 1, plain or
 * in zstd. Its roots are the head's block headers, or one block of metadata that names them
 * (FRC-0108).
 *
 * Every block must match its CID, the headers must lead from the head to a genesis, and the head's
 * state root must be there. Exports end with the genesis, so this also finds a cut between blocks.
 * The links within a state are not followed: mainnet has too many to remember.
 */
import { pipeline, Readable } from 'node:stream';
import { createZstdDecompress } from 'node:zlib';
import { asyncIterableReader, readBlockHead, readHeader } from '@ipld/car/decoder';
import { decode } from '@ipld/dag-cbor';
import { createBLAKE2b, type IHasher } from 'hash-wasm';
import { equals } from 'multiformats/bytes';
import { CID } from 'multiformats/cid';
import { AgentError, errorText } from '#base/error.ts';
import { peek } from '#base/system/byte-streams.ts';
import { blockKey, matchesKey } from './cid-text.ts';

export interface SnapshotFacts {
  readonly genesis: string;
  /** The height and the blocks of its head. */
  readonly height: number;
  readonly cids: readonly string[];
  /** Without compression. */
  readonly bytes: number;
}

type Bytes = AsyncIterable<Uint8Array>;
type Reader = ReturnType<typeof asyncIterableReader>;

/** Only the block with F3's certificates is larger, and that is hashed in pieces. */
const pieceBytesMax = 8 * 1024 * 1024;
const tipsetBlocksMax = 64;
const blake2b256 = 0xb220;
/** Positions in a block header. */
const fields = { parents: 5, height: 7, stateRoot: 8 };

async function unpacked(source: Bytes): Promise<Bytes> {
  const { head, all } = await peek(source, 4);
  if (head.toString('hex', 0, 4) !== '28b52ffd') return all;
  return pipeline(
    Readable.from(all),
    createZstdDecompress({ chunkSize: 1 << 20 }),
    () => undefined,
  );
}

/** A damaged length must not fill the memory. */
function boundedReader(source: Bytes): Reader {
  const reader = asyncIterableReader(source);
  const { exactly } = reader;
  reader.exactly = (length, seek) => {
    if (length < 0 || length > pieceBytesMax) throw new Error(`a section claims ${length} bytes`);
    return exactly(length, seek);
  };
  return reader;
}

/** Of a very large block, `bytes` are only the end. */
async function readBlock(reader: Reader, blake: IHasher): Promise<{ cid: CID; bytes: Uint8Array }> {
  const { cid, blockLength } = await readBlockHead(reader);
  const isBlake = cid.multihash.code === blake2b256;
  let left = blockLength;
  blake.init();
  for (; isBlake && left > pieceBytesMax; left -= pieceBytesMax)
    blake.update(await reader.exactly(pieceBytesMax, true));
  const bytes = await reader.exactly(left, true);
  const matches = isBlake
    ? equals(blake.update(bytes).digest('binary'), cid.multihash.digest)
    : await matchesKey(blockKey(cid), bytes);
  if (!matches) throw new Error(`block ${cid} does not match its hash`);
  return { cid, bytes };
}

interface Header {
  readonly parent: CID;
  readonly height: number;
  readonly stateRoot: CID;
}

function headerOf(value: unknown): Header {
  const list = Array.isArray(value) ? value : [];
  const parent = CID.asCID(list[fields.parents]?.[0]);
  const stateRoot = CID.asCID(list[fields.stateRoot]);
  const height = list[fields.height];
  if (parent === null || stateRoot === null || !Number.isSafeInteger(height))
    throw new Error('its root leads to no Filecoin block header');
  return { parent, height, stateRoot };
}

async function scan(reader: Reader): Promise<SnapshotFacts> {
  const blake = await createBLAKE2b(256);
  const { roots } = await readHeader(reader, 1).catch((cause: unknown) => {
    throw new Error('it does not begin as a CAR of version 1, plain or in zstd', { cause });
  });
  let tipset: readonly unknown[] = roots;
  let wanted: CID | null = roots[0] ?? null;
  let head: Header | null = null;
  let genesis: CID | null = null;
  let hasState = false;
  while ((await reader.upTo(1)).length > 0) {
    const { cid, bytes } = await readBlock(reader, blake);
    hasState ||= cid.equals(head?.stateRoot);
    if (genesis !== null || !cid.equals(wanted)) continue;
    const value = decode<{ HeadTipsetKey?: unknown[] } | null>(bytes);
    wanted = CID.asCID(value?.HeadTipsetKey?.[0]);
    if (wanted !== null && head === null) tipset = value?.HeadTipsetKey ?? [];
    if (wanted !== null) continue;
    const header = headerOf(value);
    head ??= header;
    wanted = header.parent;
    if (header.height === 0) genesis = cid;
  }
  if (head === null || genesis === null) throw new Error('it ends before the genesis block');
  if (!hasState) throw new Error('it lacks the state of its head; export with --recent-stateroots');
  const cids = tipset.slice(0, tipsetBlocksMax).map(String);
  return { genesis: genesis.toString(), height: head.height, cids, bytes: reader.pos };
}

/** Throws `damaged`. */
export async function verifySnapshot(source: Bytes): Promise<SnapshotFacts> {
  const reader = boundedReader(await unpacked(source));
  return scan(reader).catch((cause: unknown) => {
    const why = errorText(cause);
    const what = /unexpected end|ends before/i.test(why)
      ? 'is cut short'
      : 'is damaged, or is no Filecoin snapshot';
    throw new AgentError('damaged', `the snapshot ${what} (at byte ${reader.pos}: ${why})`);
  });
}
