/**
 * Reports where a pin's copies are, on any node. Policy and allocation come from the local catalog,
 * and the copies from the leader (leader/known-copies.ts). Without a leader only the local copy is
 * known, and no other is guessed.
 */

import { present } from '../base/assert.ts';
import type { CidText, Ms, PeerId } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import type { PinRecord } from '../catalog/query-pins.ts';
import type { PinStatus } from '../content/api.ts';
import {
  type Copies,
  type CopiesAnswer,
  copiesAnswerSchema,
  copiesSchema,
  decodeNodeMessage,
  encodeNodeMessage,
} from '../wire/node-message.ts';
import type { FollowerCopy } from './federation/follower-copies.ts';
import { type KnownCopiesDeps, knownCopies } from './leader/known-copies.ts';

const askTimeoutMs = 2000;

const timeText = (wallMs: Ms): string => new Date(wallMs).toISOString();

export interface PinReportsDeps extends KnownCopiesDeps {
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly leader: () => PeerId | null;
  readonly nameOf: (peer: PeerId) => string;
  readonly request: (to: PeerId, body: Uint8Array, timeoutMs: Ms) => Promise<Uint8Array>;
}

export interface PinReports {
  pin(cid: CidText): Promise<PinReport>;
  pins(after: string | null, limit: number): Promise<{ pins: PinReport[]; next: string | null }>;
  /** Answers a peer's `copies` request. */
  onCopies(body: Uint8Array): Promise<Uint8Array>;
  /** Answers the leader's `holdings` request. */
  onHoldings(body: Uint8Array): Promise<Uint8Array>;
}

type Row = PinReport['copies'][number];
type PinCopies = CopiesAnswer['pins'][number]['copies'];

export function createPinReports(deps: PinReportsDeps): PinReports {
  const known = (pins: readonly PinRecord[]): Promise<CopiesAnswer> => knownCopies(pins, deps);

  async function ownOnly(cids: readonly CidText[]): Promise<CopiesAnswer> {
    const own = new Map((await deps.engine.pinsOf(cids)).map((status) => [status.cid, status]));
    const pins = cids.map((cid) => {
      const status = own.get(cid);
      const copy = { peerId: deps.self, verified: false, unasked: false, ageMs: 0 };
      return { cid, copies: status === undefined ? [] : [{ ...copy, status: { ...status } }] };
    });
    return { leads: false, gathering: false, pins };
  }

  async function reportsOf(pins: readonly PinRecord[]): Promise<PinReport[]> {
    const cids = pins.map(({ cid }) => cid);
    let answer: CopiesAnswer | null = null;
    const leader = deps.leader();
    if (deps.leads()) answer = await known(pins);
    else if (leader !== null && cids.length > 0) {
      const asked: Copies = { cids };
      // If the leader does not answer, fall back to what this node knows.
      answer = await deps
        .request(leader, encodeNodeMessage(asked), askTimeoutMs)
        .then((body) => decodeNodeMessage('copies answer', copiesAnswerSchema, body))
        .catch(() => null);
    }
    if (answer?.leads !== true) answer = await ownOnly(cids);
    const { leads, gathering } = answer;
    const copies = new Map(answer.pins.map((pin) => [pin.cid, pin.copies]));
    return pins.map((pin) => report(pin, copies.get(pin.cid) ?? [], { leads, gathering }));
  }

  /**
   * Only the leader knows which copies are verified. Without its answer `verified` is null, as it
   * is while a new leader has yet to hear from a copy's node, or that node is checking itself.
   */
  function report(
    pin: PinRecord,
    copies: PinCopies,
    { leads, gathering }: Pick<CopiesAnswer, 'leads' | 'gathering'>,
  ): PinReport {
    const { cid, name, bytes, blocks, min, max, labels, version, allocation } = pin;
    const rows: Row[] = copies.map(({ peerId, status, verified, unasked, ageMs }) => ({
      peerId,
      node: deps.nameOf(peerId),
      status,
      // Only allocated copies are sure to be challenged.
      verified: leads && !(unasked && allocation.peers.includes(peerId)) ? verified : null,
      ageMs,
    }));
    for (const peer of allocation.peers)
      if (!rows.some((row) => row.peerId === peer))
        rows.push({
          peerId: peer,
          node: deps.nameOf(peer),
          status: null,
          verified: leads && !gathering ? false : null,
          ageMs: null,
        });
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
      labels,
      expiresAt: pin.expiresAtMs === null ? null : timeText(pin.expiresAtMs),
      createdAt: timeText(pin.createdAtMs),
      version,
      allocations: allocation.peers,
      verified: known ? verified : null,
      checking: leads ? checking : null,
      copies: rows,
    };
  }

  return {
    pin: async (cid) => {
      const pin = (await deps.query('pins.get', { cid })) as PinRecord | null;
      if (pin === null) throw new AgentError('not-found', `no pin ${cid}`);
      return present((await reportsOf([pin]))[0], 'the report of one pin');
    },
    pins: async (after, limit) => {
      const page = (await deps.query('pins.list', { after, limit })) as {
        pins: PinRecord[];
        next: string | null;
      };
      return { pins: await reportsOf(page.pins), next: page.next };
    },
    onCopies: async (body) => {
      const { cids } = decodeNodeMessage('copies', copiesSchema, body);
      const found = (await deps.query('pins.getMany', { cids })) as { pins: (PinRecord | null)[] };
      return encodeNodeMessage(await known(found.pins.filter((pin) => pin !== null)));
    },
    onHoldings: async (body) => {
      const { cids } = decodeNodeMessage('holdings', copiesSchema, body);
      const pins = await deps.engine.pinsOf(cids);
      return encodeNodeMessage({ pins: pins.map((status) => ({ ...status })) });
    },
  };
}

/** Where the copies of one pin are, as the answering node knows. */
export interface PinReport {
  readonly cid: CidText;
  readonly name: string;
  readonly bytes: number | null;
  readonly blocks: number | null;
  readonly min: number;
  readonly max: number;
  readonly labels: Readonly<Record<string, string>>;
  /** RFC 3339; null: it stays for good. */
  readonly expiresAt: string | null;
  readonly createdAt: string;
  readonly version: number;
  readonly allocations: readonly PeerId[];
  /**
   * null without a leader's answer, or if it is below `min` while copies are still being checked.
   */
  readonly verified: number | null;
  /** Copies that are neither verified nor known to be missing; null without a leader's answer. */
  readonly checking: number | null;
  readonly copies: readonly {
    peerId: PeerId;
    node: string;
    status: PinStatus | null;
    verified: boolean | null;
    ageMs: Ms | null;
  }[];
  /** Copies on ipfs-cluster followers, which are not counted. Listings omit them. */
  readonly followerCopies?: readonly FollowerCopy[];
}
