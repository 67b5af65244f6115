/** Made-up Filecoin snapshots, and a server that exports them as Lotus does. */
import { randomBytes } from 'node:crypto';
import type { Server } from 'node:http';
import { promisify } from 'node:util';
import { code, encode } from '@ipld/dag-cbor';
import { blake2b } from '@noble/hashes/blake2.js';
import { CID, digest, varint } from 'multiformats';
import { WebSocketServer } from 'ws';

interface Block {
  readonly cid: CID;
  readonly bytes: Uint8Array;
}

export function blockOf(value: unknown): Block {
  const bytes = encode(value);
  return { bytes, cid: CID.createV1(code, digest.create(0xb220, blake2b(bytes, { dkLen: 32 }))) };
}

function withLength(bytes: Uint8Array): Buffer {
  const length = new Uint8Array(varint.encodingLength(bytes.length));
  return Buffer.concat([varint.encodeTo(bytes.length, length), bytes]);
}

export const sectionOf = ({ cid, bytes }: Block): Buffer =>
  withLength(Buffer.concat([cid.bytes, bytes]));

/** Its first block is its root. */
export const carOf = (blocks: readonly Block[]): Buffer =>
  Buffer.concat([
    withLength(encode({ version: 1, roots: [blocks[0]?.cid] })),
    ...blocks.map(sectionOf),
  ]);

/** A megabyte of blocks that nothing links to. A snapshot may have it any number of times. */
export const createPadding = (): Buffer =>
  Buffer.concat(Array.from({ length: 32 }, () => sectionOf(blockOf(randomBytes(32_000)))));

/** A head with its state, directly on the genesis of this network. */
export function chainOf(network: string, headHeight = 7, branch = 0) {
  const state = blockOf({ network });
  const header = (parent: Block, height: number, miner = 0): Block =>
    blockOf([miner, 0, 0, 0, 0, [parent.cid], 0, height, state.cid]);
  const genesis = header(state, 0);
  const head = header(genesis, headHeight, branch);
  return { head, state, genesis, car: carOf([head, state, genesis]) };
}

/** If `pieces` throws, the channel is closed without the empty piece that marks the end. */
export function serveExports(server: Server, pieces: () => Iterable<Buffer>): void {
  new WebSocketServer({ server }).on('connection', (socket) => {
    const send = (message: object) => promisify(socket.send.bind(socket))(JSON.stringify(message));
    const sendPiece = (piece: Buffer) =>
      send({ method: 'xrpc.ch.val', params: [1, piece.toString('base64')] });
    async function sendAll(): Promise<void> {
      await send({ id: 1, result: 1 });
      for (const piece of pieces()) await sendPiece(piece);
      await sendPiece(Buffer.alloc(0));
    }
    const close = () => send({ method: 'xrpc.ch.close', params: [1] }).catch(() => undefined);
    socket.once('message', () => void sendAll().then(close, close));
  });
}
