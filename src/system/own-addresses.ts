/** Orders and shortens the lists of addresses that this machine gives to others. */
import { networkInterfaces } from 'node:os';
import { byUseToOthers } from '../base/network-cards.ts';

export function orderedByUse(addresses: readonly string[]): string[] {
  try {
    return byUseToOthers(addresses, networkInterfaces());
  } catch {
    // Listing interfaces needs a file descriptor, and none may be free.
    return byUseToOthers(addresses, {});
  }
}

/** A list that fits keeps its order. */
export const mostUseful = (addresses: readonly string[], most: number): string[] =>
  addresses.length > most ? orderedByUse(addresses).slice(0, most) : [...addresses];
