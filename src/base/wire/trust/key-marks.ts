/**
 * What a rotated network key says of itself. Its first 24 bytes are random, and the rest are two
 * marks of 4 bytes, each a hash of those bytes and a statement. So the statements take effect with
 * the key, and need no entry in the log.
 */
import { createHmac, hash } from 'node:crypto';
import type { PeerId } from '../../brand.ts';

export const keyRandomBytes = 24;
const randomDigits = 2 * keyRandomBytes;
const markDigits = 8;

const markOf = (key: string, statement: string): string =>
  hash('sha256', `${key.slice(0, randomDigits)} ${statement}`, 'hex').slice(0, markDigits);

const markAt = (key: string, place: number): string =>
  key.slice(randomDigits + place * markDigits).slice(0, markDigits);

export interface KeyMarks {
  /** Whether ipfs-cluster's secret is derived from this key. */
  readonly changesSecret: boolean;
  /** The member that was removed last before the key was made, or null. */
  readonly after: PeerId | null;
}

/** `random` and the result are hex digits. */
export const markedKey = (random: string, { changesSecret, after }: KeyMarks): string =>
  random +
  markOf(random, changesSecret ? 'secret' : 'no secret') +
  markOf(random, `after ${after}`);

export const changesSecret = (key: string): boolean => markAt(key, 0) === markOf(key, 'secret');

export const isMadeAfter = (key: string, peer: PeerId): boolean =>
  markAt(key, 1) === markOf(key, `after ${peer}`);

/** The secret of the federation while members send this key. `first` is the one in the log. */
export const clusterSecretOf = (first: string, key: string): string =>
  changesSecret(key) ? createHmac('sha256', key).update(first).digest('hex') : first;
