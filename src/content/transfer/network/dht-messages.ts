/** The messages of libp2p's Kademlia, as far as a client needs them. */
import { AgentError } from '../../../base/error.ts';
import { Message, Peer } from './generated/dht.js';
import { entriesMax, lengthPrefixed } from './protobuf.ts';

const typeCodes = { putValue: 0, getValue: 1, addProvider: 2, getProviders: 3, findNode: 4 };
const messageLimits = { closer: entriesMax, providers: entriesMax };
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

/** Throws `bad-request`. All bytes of the result are views of the message. */
export function decodeDhtAnswer(message: Uint8Array): DhtAnswer {
  try {
    const { closer, providers, record } = Message.decode(message, { limits: messageLimits });
    return {
      closer: closer.slice(0, usedMax.closer).flatMap(peerIn),
      providers: providers.slice(0, usedMax.providers).flatMap(peerIn),
      value: record?.value ?? null,
    };
  } catch (cause) {
    throw new AgentError('bad-request', 'its DHT message is malformed', { cause });
  }
}
