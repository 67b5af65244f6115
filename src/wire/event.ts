/**
 * Every event that an agent records, with its data. Event names and fields are public: they reach
 * `GET /v1/events` and the event files, so they can be added but never renamed or removed.
 */
import type { CidText, LogIndex, Ms, PeerId, Term } from '../base/brand.ts';
import type { StoredBallot } from './ballot-record.ts';
import type { Command } from './command.ts';
import type { Role } from './member.ts';

/** The named fields of a loose schema's type. */
type Fields<T> = { [K in keyof T as string extends K ? never : K]: Readonly<T[K]> };
type Names = readonly string[];
type Detail = { detail: string };
type Refusal = { peer: PeerId; code: string; detail: string };
type Member = { name: string; peer: PeerId };

type AgentEvents = {
  started: { name: string; role: Role; version: string };
  stopping: { reason: string };
  failure: { what: string; code: string; detail: string };
  /** Not stored: sent first to a client that asks for events beyond the end of the history. */
  'history-restarted': { after: number };
  /** Stored content is corrupt or gone, and is fetched again. */
  'damage-found': { what: 'block'; detail: string };
  /** Stored data was damaged, and was restored from another copy or made anew. */
  'damage-repaired': { what: 'log' | 'block' | 'host-key'; detail: string };
  'log-note': { note: string };
  'event-store-note': { note: string };
};

type ConsensusEvents = {
  'state-changed': { state: string; term: Term; leader: string | null; reason: string };
  'acting-changed': { acting: boolean; term: Term; reason: string; machineMs: Ms };
  'configuration-changed': {
    index: LogIndex;
    members: Names;
    voters: Names;
    outgoing: Names | null;
  };
  'member-joined': Member & { role: Role };
  ballot: Fields<StoredBallot>;
  takeover: { type: 'takeover'; from: string; to: string; result: string };
  resigned: { term: Term; reason: string; to: string | null };
  'leader-degraded': { term: Term; reason: string | null };
  corruption: Detail;
  'log-went-backwards': Member & { lost: LogIndex };
  'clocks-apart': { aheadMs: Ms; detail: string };
};

type RefusalEvents = Record<
  'frame-refused' | 'gossip-refused' | 'hello-failed' | 'token-refused',
  Refusal
> & {
  'peer-refused': Refusal & { name: string | null; what: string };
  'message-refused': { node: string; peerId: PeerId; code: string; detail: string };
  'connection-refused': {
    host: 'mesh' | 'content';
    code: string;
    address: string;
    peer: string | null;
    detail: string;
  };
  'entries-held-back': { peer: PeerId; what: string };
};

type TrustEvents = {
  'authority-changed': { authority: string };
  'authority-received': { authority: string };
  'authority-deleted': Record<never, never>;
  'authority-given': Member;
  'authority-held': { authority: string; from: string };
  'authority-retired': { authority: string; retired: Names };
  'authority-rotated': { authority: string; was: string };
  'certificate-issued': Member & { role: Role };
  'certificate-renewed': Member;
  'certificate-revoked': Member & { reason: string };
  'own-certificate-renewed': { name: string; role: Role };
  'role-changed': { from: Role; to: Role };
  'role-set': Member & { role: Role; was: Role; zone: string };
  'token-created': { id: string; role: Role; name: string | null };
  'identity-clash':
    | { own: true; address: string | null; by: string | null; stopsVoting: boolean }
    | (Member & { own: false; addresses: readonly (string | null)[] });
  'network-key-added': { fingerprint: string; by: string };
  'network-key-switched': { fingerprint: string; by: string; automatic: boolean };
  'network-keys-changed': { accepts: Names; sends: string };
  'network-keys-retired': { dropped: Names; kept: string; by: string; missed: Names };
};

type TokenChange = { id: string; name: string | null; scope: string; by: string };

type AccessEvents = {
  'api-token-created': TokenChange;
  'api-token-revoked': TokenChange;
  'tls-certificate-reloaded': { fingerprint: string; expiresAt: string };
  'tls-certificate-refused': Detail;
};

type HealthEvents = Record<
  `member-${'alive' | 'suspect' | 'failed' | 'left'}`,
  Member & { from: string; why: string; by: Names; doubt: number }
> & {
  'health-changed': { from: string; to: string; score: number; reasons: Names };
  dialable: { dialable: boolean | null; notBy: Names };
  'mesh-healed': { why: string; redialled: Names; asked: Names; rejoined: Names };
};

/** A committed maintenance command is recorded under its type, with all its fields. */
export type MaintenanceCommand = Extract<
  Command,
  { type: `${'drain' | 'pause'}.${string}` | 'stop.release' }
>;

type OperationEvents = { [C in MaintenanceCommand as C['type']]: Fields<C> } & {
  standing: { draining: boolean; paused: boolean; trouble: string | null };
  'member-removed': { node: string; peerId: PeerId; how: 'left' | 'forgotten'; by: string };
};

/** `release` and `version` are null if the release could not be fetched. */
type UpdateEvents = Record<
  'updated' | 'update-rolled-back' | 'update-failed',
  { release: string | null; version: string | null; from: string; detail: string }
>;

type Order = { from: PeerId; term: Term; epoch: string; fence: number };
type Provider = { provider: { peerId: string; addresses: Names } };

/** In a burst, one event stands for `count` pins and names the first. */
type Pins = { cid: CidText; count?: number };

type ReplicationEvents = Record<
  `plan-${'allocate' | 'reallocate' | 'trim' | 'release' | 'expire'}`,
  Pins & { peers: readonly PeerId[] | undefined; reason: { code: string }; ok: boolean }
> & {
  'copies-short': {
    pins: number;
    first: readonly {
      cid: CidText;
      wanted: number;
      found: number;
      excluded: readonly { peer: PeerId; code: string }[];
    }[];
  };
  'copy-forgotten': Pins & { reason: string };
  'possession-failed': { cid: CidText; node: string; detail: string };
  'order-executed': Order & { order: string };
  'order-refused': Order;
  'content-died': { error: string; restartInMs: Ms };
  'content-refused': { error: string };
  'content-pin-lost': { cid: string };
  'content-engine-changed': { copies: number };
  'content-failure': { error: string };
  'content-found': { blocks: number };
  'content-restarted': Provider;
  'content-moved': Provider;
  'content-not-announced': { detail: string; remedy: string };
};

type FederationEvents = Record<
  'mirror-waits' | 'mirror-recovered',
  { code: string | null; detail: string | null; queued: number }
> & {
  'cluster-pin': { cid: CidText; min: number; peers: Names };
  'cluster-unpin': { cid: CidText };
  'cluster-refill': { cid: CidText };
  'kubo-pin-restored': { cid: CidText };
};

type SearchEvents = { 'indexing-failed': { cid: CidText; detail: string } };

type SettingValue = number | string | boolean | null;

type MonitoringEvents = {
  'alert-firing': { rule: string; node: string | null; severity: string; detail: string };
  'alert-resolved': { rule: string; node: string | null };
  'alert-delivery-failed': { receiver: string; receiverType: string; detail: string };
  'setting-changed': { key: string; value: SettingValue; previous: SettingValue };
};

type WithDaemon<Events> = { [Type in keyof Events]: { daemon: string } & Events[Type] };

type DaemonEvents = WithDaemon<{
  'daemon-adopted': { pid: number };
  'daemon-starting': { reason: string };
  'daemon-ready': { pid: number; afterMs: Ms };
  'daemon-unresponsive': { pid: number; silentMs: Ms; cause: string };
  'daemon-recovered': { pid: number };
  'daemon-stopped': { pid: number; reason: string };
  'daemon-failed': {
    cause: string;
    detail: string;
    failures: number;
    retryInMs: Ms | null;
    held: string | null;
  };
  'daemon-waits': { what: string };
  'daemon-alert': { cause: string; detail: string };
  'daemon-auto-heal': { on: boolean };
  'daemon-deaf': Detail;
  'daemon-not-stored': Detail;
  'daemon-refused': Detail;
  'daemon-port': { note: string };
  'daemon-renewed': { reason: string };
  'daemon-external-state': { state: string; detail: string };
}>;

/** The data of each event, by event type. */
export type EventData = AgentEvents &
  ConsensusEvents &
  RefusalEvents &
  TrustEvents &
  AccessEvents &
  HealthEvents &
  OperationEvents &
  UpdateEvents &
  ReplicationEvents &
  FederationEvents &
  SearchEvents &
  MonitoringEvents &
  DaemonEvents;

export type EventType = keyof EventData;

/** Any event; `type` tells what `data` holds. */
export type TypedEvent = {
  [Type in EventType]: { readonly type: Type; readonly data: EventData[Type] };
}[EventType];

/** Records an event. */
export type EmitEvent = <Type extends EventType>(type: Type, data: EventData[Type]) => void;
