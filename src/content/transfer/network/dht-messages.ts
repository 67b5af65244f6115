/** The messages of libp2p's Kademlia, as far as a client needs them. */
import { AgentError } from '../../../base/error.ts';
import { bytesField, fieldsOf, varintField, withLength } from './protobuf.ts';

const typeCodes = { putValue: 0, getValue: 1, addProvider: 2, getProviders: 3, findNode: 4 };
const inMessage = { type: 1, key: 2, record: 3, closer: 8, provider: 9 } as const;
const inPeer = { id: 1, address: 2 } as const;
const inRecord = { key: 1, value: 2 } as const;
/** Further ones are ignored. */
const most = { closer: 24, providers: 64, addresses: 64 };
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

/** One message with its length before it. */
export function encodeRequest(request: DhtRequest): Uint8Array {
  const { type, key } = request;
  const fields = [varintField(inMessage.type, typeCodes[type]), bytesField(inMessage.key, key)];
  if (type === 'putValue') {
    const record = [bytesField(inRecord.key, key), bytesField(inRecord.value, request.value)];
    fields.push(bytesField(inMessage.record, Buffer.concat(record)));
  }
  if (type === 'addProvider') {
    const { id, addresses } = request.provider;
    const peer = [
      bytesField(inPeer.id, id),
      ...addresses.map((one) => bytesField(inPeer.address, one)),
    ];
    fields.push(bytesField(inMessage.provider, Buffer.concat(peer)));
  }
  return withLength(Buffer.concat(fields));
}

function valuesOf(fields: ReturnType<typeof fieldsOf>, wanted: number): Uint8Array[] {
  const values: Uint8Array[] = [];
  for (const [number, value] of fields)
    if (number === wanted && typeof value !== 'number') values.push(value);
  return values;
}

function peerIn(bytes: Uint8Array): ListedPeer[] {
  const fields = fieldsOf(bytes);
  const [id] = valuesOf(fields, inPeer.id);
  if (id === undefined || id.length > idBytesMax) return [];
  const addresses = valuesOf(fields, inPeer.address).filter(
    ({ length }) => length <= addressBytesMax,
  );
  return [{ id, addresses: addresses.slice(0, most.addresses) }];
}

/** Throws `bad-request`. All bytes of the result are views of the message. */
export function decodeDhtAnswer(message: Uint8Array): DhtAnswer {
  try {
    const fields = fieldsOf(message);
    const [record = new Uint8Array()] = valuesOf(fields, inMessage.record);
    return {
      closer: valuesOf(fields, inMessage.closer).slice(0, most.closer).flatMap(peerIn),
      providers: valuesOf(fields, inMessage.provider).slice(0, most.providers).flatMap(peerIn),
      value: valuesOf(fieldsOf(record), inRecord.value)[0] ?? null,
    };
  } catch (cause) {
    throw new AgentError('bad-request', 'its DHT message is malformed', { cause });
  }
}
