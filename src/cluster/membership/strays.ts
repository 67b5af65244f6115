/**
 * Tracks strays: members whose hello shows another epoch. The two sides ignore each other, so an
 * operator has to see them. Only the newest few are kept. A node that rejoined and has met nobody
 * in its epoch may have been given a wrong epoch id, and the strays then show the right one.
 */
import { LRUCache } from 'lru-cache';
import type { EpochId, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Hello } from '#base/wire/cluster/node-message.ts';
import type { DataFolder } from '../datadir/data-folder.ts';

const straysMax = 64;
/** A stray that is silent for this long is dropped from the list. */
const forgetMs: Ms = 120_000;

export interface Stray {
  readonly name: string;
  readonly epochId: EpochId;
  readonly epoch: number;
  readonly parentEpochId: EpochId | null;
}

export interface Strays {
  note(hello: Hello, certificate: Certificate, nowMs: Ms): void;
  /** The peer is in this node's epoch now. */
  returned(peer: PeerId): void;
  list(nowMs: Ms): Stray[];
}

export function createStrays(
  folder: Pick<DataFolder, 'path' | 'node'>,
  onFailure: (text: string, error: unknown) => void,
): Strays {
  const seen = new LRUCache<string, { stray: Stray; atMs: Ms }>({ max: straysMax });

  function suggestRejoin(name: string, epoch: EpochId): void {
    const own = folder.node();
    if (own?.state !== 'member' || own.epochNumber !== 0 || own.pastEpochs.includes(epoch)) return;
    const text =
      `${name} is in epoch ${epoch}, ${own.name} was set to rejoin epoch ${own.epoch} ` +
      'and has found no member there. If that id was wrong, stop this agent and run ' +
      `\`bellwether rejoin --accept-epoch ${epoch} --data ${folder.path}\``;
    onFailure('no other member is known in this epoch', new AgentError('epoch-mismatch', text));
  }

  return {
    note: (hello, certificate, nowMs) => {
      const { peerId, name } = certificate;
      const { epoch, epochNumber, parentEpoch } = hello;
      seen.delete(peerId);
      if (epoch === null) return;
      suggestRejoin(name, epoch);
      const stray = { name, epochId: epoch, epoch: epochNumber, parentEpochId: parentEpoch };
      seen.set(peerId, { stray, atMs: nowMs });
    },
    returned: (peer) => {
      seen.delete(peer);
    },
    list: (nowMs) =>
      [...seen.values()]
        .reverse()
        .filter(({ atMs }) => nowMs - atMs <= forgetMs)
        .map(({ stray }) => stray),
  };
}
