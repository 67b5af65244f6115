/** Where keys and peers lie in the DHT. 32 bits of the hash tell the closest peers apart. */
import { hash } from 'node:crypto';

/** A record belongs on this many peers, those closest to its key. */
export const closestCount = 20;

export const positionOf = (key: Uint8Array): number =>
  hash('sha256', key, 'buffer').readUInt32BE(0);

export const distanceOf = (one: number, other: number): number => (one ^ other) >>> 0;
