/** Orders and shortens the lists of addresses that this machine gives to others. */

import { byUseToOthers } from '../network-cards.ts';
import { networkInterfaces } from './network-interfaces.ts';

export const orderedByUse = (addresses: readonly string[]): string[] =>
  byUseToOthers(addresses, networkInterfaces());

/** A list that fits keeps its order. */
export const mostUseful = (addresses: readonly string[], most: number): string[] =>
  addresses.length > most ? orderedByUse(addresses).slice(0, most) : [...addresses];
