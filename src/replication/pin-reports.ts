/**
 * Reports where a pin's copies are, on any node. Policy and allocation come from the local catalog,
 * and the copies from the leader (leader/known-copies.ts). Without a leader only the local copy is
 * known, and no other is guessed.
 */

import { present } from '#base/assert.ts';
import type { CidText, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { timeText } from '#base/system/time-text.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { Copies, CopiesAnswer } from '#base/wire/cluster/node-message.ts';
import { shownStatusOf } from '#base/wire/replication/network-status.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { ContentEngine } from '#content/api.ts';

export interface PinReportsDeps {
  readonly self: PeerId;
  readonly engine: Pick<ContentEngine, 'pinsOf'>;
  readonly query: CatalogQuery;
  readonly nameOf: (peer: PeerId) => string;
  /** null if no leader answers. */
  readonly askLeader: (
    cids: readonly CidText[],
    how: Pick<Copies, 'names'>,
  ) => Promise<CopiesAnswer | null>;
}

export interface PinReports {
  pin(cid: CidText): Promise<PinReport>;
  pins(after: string | null, limit: number): Promise<{ pins: PinReport[]; next: string | null }>;
}

/** Where the copies of one pin are, as the answering node knows. */
export type PinReport = Omit<Answer<'Pin'>, 'given' | 'public'>;

type Row = PinReport['copies'][number];
type Known = Pick<CopiesAnswer['pins'][number], 'copies' | 'states' | 'why'>;
type Source = Pick<CopiesAnswer, 'leads' | 'gathering'>;

export function createPinReports(deps: PinReportsDeps): PinReports {
  async function ownOnly(cids: readonly CidText[]): Promise<CopiesAnswer> {
    // While the store starts, its copy is as unknown as the others.
    const held = await deps.engine.pinsOf(cids).catch((thrown: unknown) => {
      if (thrown instanceof AgentError && thrown.code === 'unavailable') return [];
      throw thrown;
    });
    const own = new Map(held.map((status) => [status.cid, status]));
    const pins = cids.map((cid) => {
      const status = own.get(cid);
      const copy = { peerId: deps.self, verified: false, unasked: false, ageMs: 0 };
      return { cid, copies: status === undefined ? [] : [{ ...copy, status }] };
    });
    return { leads: false, gathering: false, pins };
  }

  async function reportsOf(pins: readonly PinRecord[]): Promise<PinReport[]> {
    if (pins.length === 0) return [];
    const cids = pins.map(({ cid }) => cid);
    const states = pins.filter(({ kind }) => kind === 'state');
    const names = Object.fromEntries(states.map(({ cid, name }) => [cid, name]));
    const fromLeader = await deps.askLeader(cids, { names });
    const answer = fromLeader?.leads ? fromLeader : await ownOnly(cids);
    const known = new Map(answer.pins.map((pin) => [pin.cid, pin]));
    return pins.map((pin) => report(pin, known.get(pin.cid) ?? { copies: [] }, answer));
  }

  /**
   * Only the leader knows which copies are verified. Without its answer `verified` is null, as it
   * is while a new leader has yet to hear from a copy's node, or that node is checking itself.
   */
  function rowOf(peerId: PeerId, pin: PinRecord, known: Known & Source): Row {
    const copy = known.copies.find((one) => one.peerId === peerId);
    const judged = known.states?.find((one) => one.peerId === peerId);
    // Only allocated and listed copies have a state.
    const isChecking = judged?.checking ?? copy?.unasked ?? known.gathering;
    const isOpen = !known.leads || (isChecking && pin.allocation.peers.includes(peerId));
    return {
      peerId,
      node: deps.nameOf(peerId),
      status: copy?.status ? shownStatusOf(copy.status) : null,
      verified: isOpen ? null : (copy?.verified ?? false),
      ageMs: copy?.ageMs ?? null,
      ...(judged && { state: judged.state, cause: judged.cause }),
    };
  }

  function report(pin: PinRecord, copies: Known, { leads, gathering }: Source): PinReport {
    const { cid, name, bytes, blocks, min, max, labels, version, allocation } = pin;
    const peers = new Set([...copies.copies.map(({ peerId }) => peerId), ...allocation.peers]);
    const rows = [...peers].map((peer) => rowOf(peer, pin, { ...copies, leads, gathering }));
    const verified = rows.filter((row) => row.verified).length;
    const checking = rows.filter((row) => row.verified === null).length;
    const known = leads && (checking === 0 || verified >= min);
    return {
      cid,
      name,
      bytes,
      blocks,
      min,
      max,
      ...(pin.on && { on: pin.on }),
      labels,
      expiresAt: pin.expiresAtMs === null ? null : timeText(pin.expiresAtMs),
      createdAt: timeText(pin.createdAtMs),
      version,
      allocations: allocation.peers,
      verified: known ? verified : null,
      checking: leads ? checking : null,
      ...(copies.why !== undefined && { why: copies.why }),
      copies: rows,
    };
  }

  return {
    pin: async (cid) => {
      const pin = await deps.query('pins.get', { cid });
      if (pin === null) throw new AgentError('not-found', `no pin ${cid}`);
      return present((await reportsOf([pin]))[0], 'the report of one pin');
    },
    pins: async (after, limit) => {
      const page = await deps.query('pins.list', { after, limit, ofUsers: true });
      return { pins: await reportsOf(page.pins), next: page.next };
    },
  };
}
