/** The kubo RPC calls that read and restore pins, and shield blocks from garbage collection. */
import { z } from 'zod';
import { errorText } from '#base/error.ts';
import type { DaemonClient } from '../daemon-client.ts';
import { rpc } from './kubo-rpc.ts';

export interface KuboPin {
  /** Empty if the pin has none. */
  readonly name: string;
  readonly direct: boolean;
}

const types = ['recursive', 'direct'] as const;
const lineSchema = z.object({ Cid: z.string(), Name: z.string().default('') });
const listBytesMax = 256 * 1024 * 1024;

const refusedWrite = /: (no space left on device|disk quota exceeded|read-only file system)/;
const failedWrite = /\b(?:write|sync) [^:]+: (input\/output error)/;

/** The system's error if this answer of kubo says that it could not write to its disk, or null. */
export function writeErrorIn(answer: string): string | null {
  return (refusedWrite.exec(answer) ?? failedWrite.exec(answer))?.[1] ?? null;
}

/** Visits all recursive and direct pins. `onPart` is called as data arrives. */
export async function eachPin(
  client: DaemonClient,
  { signal, onPart = () => undefined }: { signal: AbortSignal; onPart?: () => void },
  visit: (cid: string, pin: KuboPin) => void,
): Promise<void> {
  for (const type of types) {
    const query = { type, stream: true, names: true };
    const ask = { ...rpc('pin/ls', signal), query, bytesMax: listBytesMax, onPart };
    await client.each(lineSchema, ask, ({ Cid, Name }) =>
      visit(Cid, { name: Name, direct: type === 'direct' }),
    );
  }
}

export async function listKuboPins(
  client: DaemonClient,
  signal: AbortSignal,
  onPart: () => void,
): Promise<Map<string, KuboPin>> {
  const pins = new Map<string, KuboPin>();
  await eachPin(client, { signal, onPart }, (cid, pin) => pins.set(cid, pin));
  return pins;
}

/** Returns the recursive or direct pin of this CID, or null. */
export async function findKuboPin(
  client: DaemonClient,
  cid: string,
  signal: AbortSignal,
): Promise<KuboPin | null> {
  for (const type of types) {
    const query = { arg: cid, type, stream: true, names: true };
    const [line] = await client
      .lines(lineSchema, { ...rpc('pin/ls', signal), query })
      .catch((thrown: unknown) => {
        if (errorText(thrown).includes('is not pinned')) return [];
        throw thrown;
      });
    if (line !== undefined) return { name: line.Name, direct: type === 'direct' };
  }
  return null;
}

/** Pins blocks that kubo has. It fails at once if one is missing. */
export async function addPin(
  client: DaemonClient,
  cid: string,
  { name, direct }: KuboPin,
  signal: AbortSignal,
): Promise<void> {
  const query = { arg: cid, recursive: !direct, name: name || undefined, offline: true };
  await client.json(z.looseObject({}), { ...rpc('pin/add', signal), query });
}

/** Removes the recursive or direct pin of this CID, if there is one. */
export async function removePin(client: DaemonClient, cid: string, signal: AbortSignal) {
  const ask = { ...rpc('pin/rm', signal), query: { arg: cid, offline: true } };
  await client.json(z.looseObject({}), ask).catch((thrown: unknown) => {
    if (!errorText(thrown).includes('not pinned')) throw thrown;
  });
}

const shieldOf = (cid: string): string => `/bellwether-keeps-${cid}`;

/**
 * Links the CID into kubo's MFS, whose blocks garbage collection keeps. kubo refuses if the link
 * exists or the content is not UnixFS. Neither is a failure.
 */
export async function shield(client: DaemonClient, cid: string, signal: AbortSignal) {
  const query = { arg: [`/ipfs/${cid}`, shieldOf(cid)], offline: true };
  await client.status({ ...rpc('files/cp', signal), query });
}

export async function unshield(client: DaemonClient, cid: string, signal: AbortSignal) {
  await client.status({ ...rpc('files/rm', signal), query: { arg: shieldOf(cid), force: true } });
}
