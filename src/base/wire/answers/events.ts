/**
 * Every event that an agent records, with its data. Event names and fields are public: they reach
 * `GET /v1/events` and the event files, so they can be added but never renamed or removed.
 */
import { z } from 'zod';
import { Ballot, Role } from './cluster.ts';
import { type DeepReadonly, flag, int, number, scalar, text, texts, time } from './parts.ts';

const of = z.object;
const maybe = text.nullable();

const detail = { detail: text };
const member = { name: text, peer: text };
const refusal = { peer: text, code: text, ...detail };
const authority = { authority: text };
const memberChange = of({ ...member, from: text, why: text, by: texts, doubt: number });
const order = { from: text, term: int, epoch: text, fence: int };
const provider = of({ provider: of({ peerId: text, addresses: texts }) });
const pins = {
  cid: text,
  count: int.optional().describe('In a burst, `cid` is the first of these'),
};
const reason = of({
  code: text,
  wanted: int.optional(),
  standing: int.optional(),
  lost: z.array(of({ peer: text, code: text, goneForMs: number.nullable() })).optional(),
  max: int.optional(),
  expiredAtMs: number.optional(),
});
const plan = of({
  ...pins,
  peers: texts.optional(),
  reason,
  ok: flag,
});
const mirror = of({ code: maybe, detail: maybe, queued: int });
const tokenChange = of({ id: text, name: maybe, scope: text, by: text });
/** `release` and `version` are null if the release could not be fetched. */
const update = of({ release: maybe, version: maybe, from: text, ...detail });
const daemon = <Shape extends z.ZodRawShape>(shape: Shape) => of({ daemon: text, ...shape });

const dataOf = {
  started: of({ name: text, role: Role, version: text }),
  stopping: of({ reason: text }),
  failure: of({ what: text, code: text, ...detail }),
  /** Not stored: sent first to a client that asks for events beyond the end of the history. */
  'history-restarted': of({ after: int }),
  /** Stored content is corrupt or gone, and is fetched again. */
  'damage-found': of({ what: z.literal('block'), ...detail }),
  /** Stored data was damaged, and was restored from another copy or made anew. */
  'damage-repaired': of({ what: z.enum(['log', 'block', 'host-key']), ...detail }),
  'log-note': of({ note: text }),
  'event-store-note': of({ note: text }),

  'state-changed': of({ state: text, term: int, leader: maybe, reason: text }),
  'acting-changed': of({ acting: flag, term: int, reason: text, machineMs: number }),
  'configuration-changed': of({
    index: int,
    members: texts,
    voters: texts,
    outgoing: texts.nullable(),
  }),
  'member-joined': of({ ...member, role: Role }),
  ballot: Ballot,
  takeover: of({ type: z.literal('takeover'), from: text, to: text, result: text }),
  resigned: of({ term: int, reason: text, to: maybe }),
  'leader-degraded': of({ term: int, reason: maybe }),
  corruption: of(detail),
  'log-went-backwards': of({ ...member, lost: int }),
  'clocks-apart': of({ aheadMs: number, ...detail }),

  'frame-refused': of(refusal),
  'gossip-refused': of(refusal),
  'hello-failed': of(refusal),
  'token-refused': of(refusal),
  'peer-refused': of({ ...refusal, name: maybe, what: text }),
  'message-refused': of({ node: text, peerId: text, code: text, ...detail }),
  'connection-refused': of({
    ...refusal,
    host: z.enum(['mesh', 'content']),
    address: text,
    peer: maybe,
  }),
  'entries-held-back': of({ peer: text, what: text }),

  'authority-changed': of(authority),
  'authority-received': of(authority),
  'authority-deleted': z.record(text, z.never()),
  'authority-given': of(member),
  'authority-held': of({ ...authority, from: text }),
  'authority-retired': of({ ...authority, retired: texts }),
  'authority-rotated': of({ ...authority, was: text }),
  'certificate-issued': of({ ...member, role: Role }),
  'certificate-renewed': of(member),
  'certificate-revoked': of({ ...member, reason: text }),
  'own-certificate-renewed': of({ name: text, role: Role }),
  'role-changed': of({ from: Role, to: Role }),
  'role-set': of({ ...member, role: Role, was: Role, zone: text }),
  'token-created': of({ id: text, role: Role, name: maybe }),
  'identity-clash': z.union([
    of({ own: z.literal(true), address: maybe, by: maybe, stopsVoting: flag }),
    of({ own: z.literal(false), ...member, addresses: z.array(maybe) }),
  ]),
  'network-key-added': of({ fingerprint: text, by: text }),
  'network-key-switched': of({ fingerprint: text, by: text, automatic: flag }),
  'network-keys-changed': of({ accepts: texts, sends: text }),
  'network-keys-retired': of({ dropped: texts, kept: text, by: text, missed: texts }),

  'api-token-created': tokenChange,
  'api-token-revoked': tokenChange,
  'tls-certificate-reloaded': of({ fingerprint: text, expiresAt: time }),
  'tls-certificate-refused': of(detail),

  'member-alive': memberChange,
  'member-suspect': memberChange,
  'member-failed': memberChange,
  'member-left': memberChange,
  'health-changed': of({ from: text, to: text, score: number, reasons: texts }),
  dialable: of({ dialable: flag.nullable(), notBy: texts }),
  'mesh-healed': of({ why: text, redialled: texts, asked: texts, rejoined: texts }),

  'drain.set': of({ type: z.literal('drain.set'), peer: text, owner: text, reason: text }),
  'drain.clear': of({ type: z.literal('drain.clear'), peer: text }),
  'pause.set': of({
    type: z.literal('pause.set'),
    owner: text,
    reason: text,
    expiresAtMs: number.nullable(),
  }),
  'pause.clear': of({ type: z.literal('pause.clear') }),
  'stop.release': of({ type: z.literal('stop.release'), peer: text }),
  standing: of({ draining: flag, paused: flag, trouble: maybe }),
  'member-removed': of({ node: text, peerId: text, how: z.enum(['left', 'forgotten']), by: text }),

  updated: update,
  'update-rolled-back': update,
  'update-failed': update,

  'plan-allocate': plan,
  'plan-reallocate': plan,
  'plan-trim': plan,
  'plan-release': plan,
  'plan-expire': plan,
  'copies-short': of({
    cid: text.optional(),
    pins: int,
    first: z.array(
      of({ cid: text, wanted: int, found: int, excluded: z.array(of({ peer: text, code: text })) }),
    ),
  }),
  'copy-forgotten': of({ ...pins, reason: text }),
  'possession-failed': of({ cid: text, node: text, ...detail }),
  'order-executed': of({ ...order, order: text }),
  'order-refused': of(order),
  'content-died': of({ error: text, restartInMs: number }),
  'content-refused': of({ error: text }),
  'content-pin-lost': of({ cid: text }),
  'content-engine-changed': of({ copies: int }),
  'content-failure': of({ error: text }),
  'content-found': of({ blocks: int }),
  'content-restarted': provider,
  'content-moved': provider,
  'content-not-announced': of({ ...detail, remedy: text }),

  'mirror-waits': mirror,
  'mirror-recovered': mirror,
  'cluster-pin': of({ cid: text, min: int, peers: texts }),
  'cluster-unpin': of({ cid: text }),
  'cluster-unpin-followed': of({ cid: text, name: text }),
  'cluster-pin-restored': of({ cid: text }),
  'cluster-refill': of({ cid: text }),
  'kubo-pin-restored': of({ cid: text }),

  'indexing-failed': of({ cid: text, ...detail }),

  'alert-firing': of({ rule: text, node: maybe, severity: text, ...detail }),
  'alert-resolved': of({ rule: text, node: maybe }),
  'alert-delivery-failed': of({ receiver: text, receiverType: text, ...detail }),
  'setting-changed': of({ key: text, value: scalar.nullable(), previous: scalar.nullable() }),

  'daemon-adopted': daemon({ pid: int }),
  'daemon-starting': daemon({ reason: text }),
  'daemon-ready': daemon({ pid: int, afterMs: number }),
  'daemon-unresponsive': daemon({ pid: int, silentMs: number, cause: text }),
  'daemon-recovered': daemon({ pid: int }),
  'daemon-stopped': daemon({ pid: int, reason: text }),
  'daemon-failed': daemon({
    cause: text,
    ...detail,
    failures: int,
    retryInMs: number.nullable(),
    held: maybe,
  }),
  'daemon-waits': daemon({ what: text }),
  'daemon-alert': daemon({ cause: text, ...detail }),
  'daemon-auto-heal': daemon({ on: flag }),
  'daemon-renewal': daemon({ step: text, source: text, ...detail }),
  'daemon-deaf': daemon(detail),
  'daemon-not-stored': daemon(detail),
  'daemon-refused': daemon(detail),
  'daemon-port': daemon({ note: text }),
  'daemon-renewed': daemon({ reason: text }),
  'daemon-external-state': daemon({ state: text, ...detail }),
};

/** The data of each event, by event type. */
export type EventData = {
  [Type in keyof typeof dataOf]: DeepReadonly<z.infer<(typeof dataOf)[Type]>>;
};

type Event = {
  [Type in keyof typeof dataOf]: {
    seq: number;
    at: string;
    type: Type;
    data: z.output<(typeof dataOf)[Type]>;
  };
}[keyof typeof dataOf];

export const AgentEvent = z
  .union(
    Object.entries(dataOf).map(([type, data]) =>
      of({ seq: int, at: time, type: z.literal(type), data }),
    ),
  )
  .describe('A newer agent may send more types') as z.ZodType as z.ZodType<Event>;

export const EventPage = of({
  events: z.array(AgentEvent),
  next: int,
  restarted: flag,
  node: text.optional().describe('The node whose events these are; absent before it has joined'),
  names: z.record(text, text).describe('The names of their members and pins, by peer id or CID'),
});
