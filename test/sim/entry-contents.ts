/**
 * Caches commands by their bytes, which all nodes share. One that a simulated client wrote is never
 * decoded.
 */
import { decodeEnvelope, type Envelope, encodeEnvelope } from '#base/wire/cluster/command.ts';

const envelopes = new WeakMap<Uint8Array, Envelope>();

export function writeEnvelope(envelope: Envelope): Uint8Array {
  const data = encodeEnvelope(envelope);
  envelopes.set(data, envelope);
  return data;
}

export const readEnvelope = (data: Uint8Array): Envelope =>
  envelopes.get(data) ?? decodeEnvelope(data);
