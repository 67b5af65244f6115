/** What the federation and the mirror see of a node that leads alone, with a catalog of answers. */

import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Node } from '#cluster/node/node.ts';
import { paceOf } from '../../cluster/membership/proposal-limiter.ts';

export interface LeadingNode {
  readonly node: Node;
  /** What `federation.get` answers; written by the commands that were proposed. */
  readonly record: () => FederationRecord;
  /** Types of the commands that were proposed. */
  readonly proposed: readonly string[];
  /** Another member asks. */
  readonly ask: (from: string, name: string, body: Uint8Array) => Promise<Uint8Array>;
  /** Entries that were held back. */
  readonly held: readonly string[];
  /** Time goes by for the pace of entries. */
  readonly pass: (ms: number) => void;
}

type Served = (from: string, body: Uint8Array) => Promise<Uint8Array>;

type Command = { type: string; secret: string } & FederationRecord['peers'][number];

const members = [
  { peerId: 'a', leads: true },
  { peerId: 'l1', leads: false },
];

type Asked = { cid?: string; cids?: string[]; after?: string | null; limit?: number };
type Answer = (asked: Asked) => unknown;

export function createLeadingNode(answers: Record<string, Answer> = {}): LeadingNode {
  let record: FederationRecord = { secret: null, peers: [] };
  const proposed: string[] = [];
  const propose = async ({ type, secret, ...peer }: Command): Promise<{ ok: true }> => {
    proposed.push(type);
    if (type === 'federation.found') record = { ...record, secret };
    else record = { ...record, peers: [...record.peers.filter((p) => p.node !== peer.node), peer] };
    return { ok: true };
  };
  const query = async (name: string, asked: Asked): Promise<{ value: unknown }> => {
    const answer = name === 'federation.get' ? () => record : answers[name];
    if (answer === undefined) throw new Error(`nobody answers ${name}`);
    return { value: answer(asked) };
  };
  let appliedIndex = 0;
  const served = new Map<string, Served>();
  const { pace, held, pass } = paceOf();
  const node = {
    self: 'a',
    stores: { catalog: { query, appliedIndex: () => ++appliedIndex } },
    replica: { mayAct: () => ({}), proposer: { propose } },
    leadership: { view: () => ({ leader: 'a' }) },
    directory: {
      configuration: () => ({ members }),
      isMember: (peer: string) => members.some(({ peerId }) => peerId === peer),
      nameOf: (peer: string) => peer,
    },
    networkKeys: { keys: () => ({ sending: '0'.repeat(64) }) },
    mesh: { addresses: () => ['/ip4/10.0.0.1/tcp/4001'] },
    peers: { pace, serve: (name: string, _: string, answer: Served) => served.set(name, answer) },
  };
  const ask: LeadingNode['ask'] = async (from, name, body) => {
    const answer = served.get(name);
    if (answer === undefined) throw new Error(`nobody serves ${name}`);
    return answer(from, body);
  };
  return { node: node as unknown as Node, record: () => record, proposed, ask, held, pass };
}
