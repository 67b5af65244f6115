/**
 * The mDNS packet by which members find each other: an unsolicited response (RFC 6762, section 8.3)
 * with one TXT record. Its name is derived from the network key and its text is encrypted with it,
 * so outsiders learn neither peer ids nor addresses. A packet can be replayed, so it is only a hint
 * where to dial.
 */
import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto';
import { z } from 'zod';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { checked, fromPeer } from '../encoding/decode-checked.ts';
import { peerId } from '../fields.ts';

const wordSchema = z.object({
  v: z.literal(1),
  from: peerId,
  /** The sender knows no leader, and asks the others to announce themselves. */
  asks: z.boolean(),
  addresses: z.array(z.string().min(1).max(256)).max(16),
});
export type MdnsMessage = Readonly<Omit<z.infer<typeof wordSchema>, 'v'>>;

/** Random, for each packet. */
export const mdnsSaltBytes = 16;
const cipher = 'aes-256-gcm';
const [keyBytes, nonceBytes, tagBytes] = [32, 12, 16];
/** The limit of one string in a TXT record. */
const stringBytesMax = 255;
/** An answer with authority and one record in it, up to the length of its name's first label. */
const header = Buffer.from('00008400000000010000000010', 'hex');
/** TXT, IN, and one second to live: it is for whoever listens now. */
const record = Buffer.from('0010000100000001', 'hex');

/** What is derived for one use leads neither back to the network key nor to another use. */
const derived = (key: string, salt: Uint8Array, use: string, length: number): Buffer =>
  Buffer.from(hkdfSync('sha256', Buffer.from(key, 'hex'), salt, `bellwether mdns ${use}`, length));

/** All before the length of the text, the same in every packet under this key. */
function headOf(key: string): Buffer {
  const label = derived(key, new Uint8Array(0), 'name', 8).toString('hex');
  return Buffer.concat([header, Buffer.from(`${label}\x05local\0`, 'latin1'), record]);
}

function sealOf(key: string, salt: Uint8Array) {
  const secret = derived(key, salt, 'text', keyBytes + nonceBytes);
  const options = { authTagLength: tagBytes };
  return [cipher, secret.subarray(0, keyBytes), secret.subarray(keyBytes), options] as const;
}

/** The packet for those who have this network key, 64 hex digits. */
export function encodeMdns(word: MdnsMessage, key: string, salt: Uint8Array): Uint8Array {
  const seal = createCipheriv(...sealOf(key, salt));
  const sealed = Buffer.concat([seal.update(encodeCbor({ v: 1, ...word })), seal.final()]);
  const text = Buffer.concat([salt, sealed, seal.getAuthTag()]);
  const strings: Buffer[] = [];
  for (let at = 0; at < text.length; at += stringBytesMax) {
    const part = text.subarray(at, at + stringBytesMax);
    strings.push(Buffer.from([part.length]), part);
  }
  const length = Buffer.alloc(2);
  length.writeUInt16BE(text.length + strings.length / 2);
  return Buffer.concat([headOf(key), length, ...strings]);
}

/** The strings of a TXT record as one, without one that is not whole. */
function joined(strings: Buffer): Buffer {
  const parts: Buffer[] = [];
  for (let at = 0; at < strings.length;) {
    const end = at + 1 + (strings[at] ?? 0);
    if (end <= strings.length) parts.push(strings.subarray(at + 1, end));
    at = end;
  }
  return Buffer.concat(parts);
}

const beginsWith = (packet: Buffer, head: Buffer): boolean =>
  packet.subarray(0, head.length).equals(head);

/** What a packet says under one of these network keys; null: it is not for this cluster. */
export function decodeMdns(packet: Buffer, keys: readonly string[]): MdnsMessage | null {
  // Other programs speak here all the time.
  if (!beginsWith(packet, header)) return null;
  const key = keys.find((one) => beginsWith(packet, headOf(one)));
  if (key === undefined) return null;
  try {
    const text = joined(packet.subarray(headOf(key).length + 2));
    const opener = createDecipheriv(...sealOf(key, text.subarray(0, mdnsSaltBytes)));
    opener.setAuthTag(text.subarray(-tagBytes));
    const sealed = text.subarray(mdnsSaltBytes, -tagBytes);
    const bytes = Buffer.concat([opener.update(sealed), opener.final()]);
    const { v: _, ...word } = checked('mDNS', wordSchema, fromPeer('mDNS', bytes));
    return word;
  } catch {
    // Forged, truncated, or from a later version.
    return null;
  }
}
