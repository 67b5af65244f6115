/** Where an adoption of an ipfs-cluster is recorded: its state, and each node's hand-over. */
import type { PeerId } from '../base/brand.ts';
import { reservedPrefix } from './reserved-keys.ts';

const index = 'content_metadata';
export const stateRow = { index, key: `${reservedPrefix}adoption/state` } as const;
export const progressRow = (node: PeerId) =>
  ({ index, key: `${reservedPrefix}adoption/node/${node}` }) as const;
