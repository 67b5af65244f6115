/**
 * Persists the members' last known addresses, so that a cluster whose nodes all went down
 * reconnects even if the configured peers have moved. This node's own addresses are kept too,
 * because another member may have them next time. A voter's first address is saved at once: if
 * the configured peer is lost, the other voters have no other way to find each other.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { PeerId } from '#base/brand.ts';
import { systemCode } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { withoutPeer } from '../mesh/dialer.ts';
import type { Directory } from '../replica/peer-directory.ts';

const writeDelayMs = 1000;
const addressesMax = 16;
const schema = z.record(z.string().max(128), z.array(z.string().max(256)).max(addressesMax));

type Book = Record<PeerId, readonly string[]>;

export interface AddressBookDeps {
  readonly dir: string;
  /** Where this node is now. */
  readonly own: () => readonly string[];
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface AddressBook {
  /**
   * Loads the saved addresses into the directory and saves its later changes. Returns all saved
   * addresses, this node's included, without peer ids.
   */
  start(directory: Directory): Promise<readonly string[]>;
  stop(): Promise<void>;
}

export function createAddressBook({ dir, own, onFailure }: AddressBookDeps): AddressBook {
  const path = join(dir, 'addresses.json');
  let timer: NodeJS.Timeout | null = null;
  let writing: Promise<void> = Promise.resolve();
  let written = '';
  let last: Book = {};
  let saved: Book = {};
  let isStopped = false;
  let writePending: (() => void) | null = null;

  const hasUnsavedVoter = (directory: Directory): boolean =>
    directory
      .meshPeers()
      .some(({ peerId, votes, addresses }) => votes && addresses.length > 0 && !(peerId in saved));

  function write(directory: Directory): void {
    if (timer !== null) clearTimeout(timer);
    timer = null;
    writePending = null;
    const book: Book = {};
    for (const { peerId, addresses } of directory.meshPeers())
      if (addresses.length > 0) book[peerId] = addresses;
    const ownAddresses = [...own(), ...(last[directory.self] ?? [])];
    book[directory.self] = [...new Set(ownAddresses)].slice(0, addressesMax);
    saved = book;
    const text = JSON.stringify(book);
    if (text === written) return;
    written = text;
    writing = writing
      .then(() => writeDurably(path, text))
      .catch((error: unknown) => onFailure('the address book could not be written', error));
  }

  return {
    start: async (directory) => {
      try {
        written = await readFile(path, 'utf8');
        last = schema.parse(JSON.parse(written));
        saved = last;
        for (const [peer, addresses] of Object.entries(last)) directory.hint(peer, addresses);
      } catch (error) {
        if (systemCode(error) !== 'ENOENT') onFailure('the address book could not be read', error);
      }
      directory.onChange(() => {
        if (isStopped) return;
        writePending = () => write(directory);
        if (hasUnsavedVoter(directory)) writePending();
        else timer ??= setTimeout(writePending, writeDelayMs);
      });
      return [...new Set(Object.values(last).flat().map(withoutPeer))];
    },
    stop: async () => {
      isStopped = true;
      writePending?.();
      await writing;
    },
  };
}
