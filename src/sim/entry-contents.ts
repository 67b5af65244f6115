/**
 * Caches decoded entries by their bytes, which all nodes share. A configuration is decoded once,
 * and a command not at all if a simulated client wrote it.
 */
import { decodeEnvelope, type Envelope, encodeEnvelope } from '../wire/command.ts';
import { type Configuration, decodeConfiguration } from '../wire/configuration.ts';

const envelopes = new WeakMap<Uint8Array, Envelope>();
const configurations = new WeakMap<Uint8Array, Configuration>();

export function writeEnvelope(envelope: Envelope): Uint8Array {
  const data = encodeEnvelope(envelope);
  envelopes.set(data, envelope);
  return data;
}

export const readEnvelope = (data: Uint8Array): Envelope =>
  envelopes.get(data) ?? decodeEnvelope(data);

export function readConfiguration(data: Uint8Array): Configuration {
  const known = configurations.get(data) ?? decodeConfiguration(data);
  configurations.set(data, known);
  return known;
}
