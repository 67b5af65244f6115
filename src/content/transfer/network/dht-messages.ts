/** The messages of libp2p's Kademlia, as far as a client needs them. */
import { AgentError } from '#base/error.ts';
import { Message, Peer } from './generated/dht.js';
import { entriesMax, lengthPrefixed } from './protobuf.ts';

const typeCodes = { putValue: 0, getValue: 1, addProvider: 2, getProviders: 3, findNode: 4 };
/** Go's servers list the providers of a popular CID until the message has this size. */
export const providersBytesMax = 4 * 1024 * 1024;
/** An entry with only a peer id, and its framing. */
const providerBytesMin = 38;
const messageLimits = {
  closer: entriesMax,
  providers: Math.ceil(providersBytesMax / providerBytesMin),
};
const peerLimits = { addresses: entriesMax };
/** Further entries are ignored. */
const usedMax = { closer: 24, providers: 64, addresses: 64 };
const idBytesMax = 64;
const addressBytesMax = 512;

/** A peer's id and multiaddrs as they were sent. Most are never used, and so never parsed. */
export interface ListedPeer {
  readonly id: Uint8Array;
  readonly addresses: readonly Uint8Array[];
}

export type DhtRequest = { readonly key: Uint8Array } & (
  | { readonly type: 'findNode' | 'getProviders' | 'getValue' }
  | { readonly type: 'putValue'; readonly value: Uint8Array }
  | { readonly type: 'addProvider'; readonly provider: ListedPeer }
);

export interface DhtAnswer {
  readonly closer: readonly ListedPeer[];
  readonly providers: readonly ListedPeer[];
  readonly value: Uint8Array | null;
}

/** Returns one length-prefixed message. */
export function encodeRequest(request: DhtRequest): Uint8Array {
  const { type, key } = request;
  const message: Partial<Message> = { type: typeCodes[type], key };
  if (type === 'putValue') message.record = { key, value: request.value };
  if (type === 'addProvider') {
    const { id, addresses } = request.provider;
    message.providers = [Peer.encode({ id, addresses: [...addresses] })];
  }
  return lengthPrefixed(Message.encode(message));
}

function peerIn(bytes: Uint8Array): ListedPeer[] {
  const { id, addresses } = Peer.decode(bytes, { limits: peerLimits });
  if (id === undefined || id.length > idBytesMax) return [];
  const usable = addresses.filter(({ length }) => length <= addressBytesMax);
  return [{ id, addresses: usable.slice(0, usedMax.addresses) }];
}

/** Servers shuffle the providers, so this node's own entry may be anywhere among them. */
function usedProviders(entries: readonly Uint8Array[], ownId?: Uint8Array): Uint8Array[] {
  const wanted = ownId && Buffer.from(ownId);
  const isOwn = ({ buffer, byteOffset, length }: Uint8Array): boolean =>
    wanted !== undefined && Buffer.from(buffer, byteOffset, length).includes(wanted);
  const own = entries.slice(usedMax.providers).find(isOwn);
  return [...entries.slice(0, usedMax.providers), ...(own === undefined ? [] : [own])];
}

/** Throws `bad-request`. All bytes of the result are views of the message. */
export function decodeDhtAnswer(message: Uint8Array, ownId?: Uint8Array): DhtAnswer {
  try {
    const { closer, providers, record } = Message.decode(message, { limits: messageLimits });
    return {
      closer: closer.slice(0, usedMax.closer).flatMap(peerIn),
      providers: usedProviders(providers, ownId).flatMap(peerIn),
      value: record?.value ?? null,
    };
  } catch (cause) {
    throw new AgentError('bad-request', 'its DHT message is malformed', { cause });
  }
}
