/**
 * Requests between nodes outside consensus: `hello`, `admit`, pin reports, health probes and the
 * leader's orders. Every field has a limit. An order carries (epoch, term) and is executed only if
 * it passes the fence.
 */
import { z } from 'zod';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { checked, fromPeer } from '../encoding/decode-checked.ts';
import { cid, hex32, peerId } from '../fields.ts';
import type { DaemonRequest } from '../fleet/daemon-message.ts';
import type {
  ClusterDaemon,
  ClusterDaemonAnswer,
  PinsetAnswer,
  PinsetRequest,
} from '../fleet/federation-message.ts';
import type {
  BallotsAnswer,
  BallotsQuestion,
  Electable,
  Leave,
  SafetyAnswer,
  SafetyQuestion,
  StopRelease,
} from '../fleet/operation-message.ts';
import type { UpkeepAnswer, UpkeepRequest } from '../replication/upkeep-message.ts';
import type { IndexerAnswer } from '../search/indexer-message.ts';
import { chainSchema } from '../trust/authority-statement.ts';
import { statementCharactersMax } from '../trust/certificate.ts';
import { certificateSchema } from './member.ts';
import type { RemovalAnswer, RemovalQuestion } from './removal-message.ts';

/** Versions of the node protocol that this build speaks. */
export const nodeProtocol = { min: 2, max: 2 } as const;

interface Versions {
  readonly min: number;
  readonly max: number;
}

/** The newest version that both sides speak, or null when there is none. */
export function agreedVersion(own: Versions, theirs: Versions): number | null {
  const version = Math.min(own.max, theirs.max);
  return version >= Math.max(own.min, theirs.min) ? version : null;
}

/** Pins in one report; a full report of more goes in several parts. */
export const reportPinsMax = 2000;

const address = z.string().min(1).max(256);

/** Request and response have the same shape. */
export const helloSchema = z.looseObject({
  protocol: z.looseObject({ min: z.int().min(1), max: z.int().min(1) }),
  /** The sender's signed certificate; null if it has none yet. */
  certificate: z.string().min(1).max(statementCharactersMax).nullable(),
  /** null: in no cluster yet. */
  clusterId: hex32.nullable(),
  epoch: hex32.nullable(),
  /** 0: the publisher came into its epoch by `rejoin` and has not heard the number yet. */
  epochNumber: z.int().min(0).default(0),
  parentEpoch: hex32.nullable().default(null),
  version: z.string().max(64),
  /** The version to which the sender returns if the trial of its update fails. */
  fallback: z.string().max(64).optional(),
  statusUrl: z.string().max(512).nullable(),
  addresses: z.array(address).max(16),
  leader: peerId.nullable(),
  /** The members that the publisher knows, so that a newcomer reaches all before any gossip. */
  members: z.array(z.looseObject({ peerId, addresses: z.array(address).max(16) })).max(256),
  /** How the authority of the publisher's certificate came to be; absent: it is the first one. */
  chain: chainSchema.optional(),
});
export type Hello = z.infer<typeof helloSchema>;

export const admitSchema = z.looseObject({
  peerId,
  certificate: z.string().min(1).max(statementCharactersMax),
  epoch: hex32,
  /** True once a node passed it on to the leader; it goes one hop and no further. */
  forwarded: z.boolean(),
});
export type Admit = z.infer<typeof admitSchema>;

export const admittedSchema = z.looseObject({ certificate: certificateSchema });
export type Admitted = z.infer<typeof admittedSchema>;

/** The leader keeps them: only with the fields that it knows. */
export const pinStatusSchema = z.object({
  cid,
  state: z.enum(['queued', 'fetching', 'pinned', 'failed', 'unavailable']),
  sinceMs: z.number(),
  attempts: z.int().min(0),
  bytesDone: z.number().min(0),
  bytesTotal: z.number().min(0).nullable(),
  blocks: z.int().min(0),
  lastError: z.string().max(1024).nullable(),
  /** What a running attempt does on the IPFS network. */
  source: z.string().max(128).optional(),
  /** The copy is not complete, but all of it is synced apart from the holes of its request. */
  lacksOnlyHoles: z.boolean().optional(),
});

export type CopyStatus = Readonly<z.infer<typeof pinStatusSchema>>;

/**
 * What a node can say about the copies that it does not list. `forMs` is how long it has vouched
 * for none of them.
 */
const holderStateSchema = z.discriminatedUnion('type', [
  /**
   * The node holds every copy that was allocated to it up to `through`, apart from the listed ones.
   */
  z.object({
    type: z.literal('vouching'),
    through: z.int().min(0),
    /** The list reflects no log entry above this one. */
    appliedIndex: z.int().min(0),
  }),
  z.object({
    type: z.enum(['starting', 'rehashing', 'store-down', 'overflow']),
    forMs: z.number().min(0),
    /** When the work that ends this state last advanced. The grace time counts from then. */
    advancedAgoMs: z.number().min(0).optional(),
    /** While it re-hashes, it vouches as above for the copies whose CID is at most `upTo`. */
    rehashed: z.object({ upTo: cid, through: z.int().min(0) }).optional(),
  }),
]);
export type HolderState = z.infer<typeof holderStateSchema>;
export type Unvouched = Exclude<HolderState, { type: 'vouching' }>;

export const lastStatesMax = 200;

/** A node's newest whole state of a name. It may go once others have `version` or a later one. */
const lastStateSchema = z.object({ cid, name: z.string().max(64), version: z.int().min(0) });
export type LastState = z.infer<typeof lastStateSchema>;

/** A node's newest whole state of a name whose current one it lacks. */
const lagSchema = z.object({
  name: z.string().max(64),
  cid,
  /** The state has every edit up to this entry. */
  index: z.int().min(0),
});
export type NameLag = z.infer<typeof lagSchema>;

const reportedLagSchema = lagSchema.extend({ node: z.string() });

/** Observed state for the leader: everything (`full`) or what changed since the last report. */
export const reportSchema = z.looseObject({
  epoch: hex32,
  /** Identifies the node's process. After a restart it sends a full report. */
  incarnation: z.int().min(0),
  seq: z.int().min(0),
  /** First part of a full report: what the leader has of this node is forgotten before it. */
  full: z.boolean(),
  /** More parts of the same full report follow. */
  more: z.boolean().default(false),
  pins: z.array(pinStatusSchema).max(reportPinsMax),
  gone: z.array(cid).max(reportPinsMax),
  lags: z.array(lagSchema).max(lastStatesMax).optional(),
  /** `lags` reflects the log up to this entry. Absent if the node has no state of any name. */
  lagsThrough: z.int().min(0).optional(),
  usage: z.object({
    bytesStored: z.number().min(0),
    bytesFree: z.number().min(0),
    blocks: z.number().min(0),
    /** `bytesFree` is 0 only because the store has not been measured. */
    isRoomUnknown: z.boolean().optional(),
  }),
  /** The age of the oldest dropped copy whose blocks `usage` still counts; absent if none is. */
  garbageForMs: z.number().min(0).optional(),
  /** The states that the node would drop. Every report lists them all; absent if there are none. */
  lastStates: z.array(lastStateSchema).max(lastStatesMax).optional(),
  /** More of them, which a move has left. */
  leftStates: z.array(lastStateSchema).max(lastStatesMax).optional(),
  /** Whether this node has an engine that can hold copies now. */
  holdsContent: z.boolean(),
  /**
   * The node holds every copy that was allocated to it up to this log index, apart from the listed
   * ones. null while it cannot vouch for that. Absent before the last part of a full report.
   */
  through: z.int().min(0).nullable().optional(),
  /** Says more than `through`. A state of a later release is read as absent. */
  state: holderStateSchema.optional().catch(undefined),
});
export type Report = z.infer<typeof reportSchema>;

/** The most nodes that a summary names. */
export const unknownNodesMax = 32;

export const rebalanceSchema = z.object({
  /** `balanced`, `moving`, `waiting` or `off`. */
  state: z.string().max(64),
  /**
   * With `waiting`: `pause`, `update`, `adoption`, `operator`, `nodes`, `retry`, `repairs`,
   * `writes` or `collection`.
   */
  waitsFor: z.string().max(64).nullable(),
  /** About how much is still to move. */
  bytesLeft: z.number().min(0),
  /** How long that takes at the pace so far; null unless copies are moving. */
  etaMs: z.number().min(0).nullable(),
});
export type Rebalance = z.infer<typeof rebalanceSchema>;

/** The leader's totals over all pins. */
const summarySchema = z.object({
  pins: z.int().min(0),
  underReplicated: z.int().min(0),
  /** Those of them that were added a moment ago, and have enough holders. Absent if none. */
  arriving: z.int().min(0).optional(),
  /** Those of them that were complete once, and that no running member has or can fetch. */
  withoutCopy: z.int().min(0).optional(),
  overReplicated: z.int().min(0),
  /** Pins that keep a copy outside their rule, because too few nodes match it. Absent if none. */
  outsideRule: z.int().min(0).optional(),
  /** The newest states of the names whose current one no running node has. Absent if none. */
  stranded: z.array(reportedLagSchema).max(lastStatesMax).optional(),
  /** Further stranded states, which a plain rollback does not reach. Absent if none. */
  detached: z.array(reportedLagSchema).max(lastStatesMax).optional(),
  fetching: z.int().min(0),
  /** What the copies that are being fetched still lack. Absent if nothing. */
  bytesWaiting: z.number().min(0).optional(),
  failed: z.int().min(0),
  /** Storing members whose copies are all unknown; `overdue` once they count as lost. */
  unknown: z
    .array(
      z.object({
        peerId,
        cause: z.string().max(64),
        forMs: z.number().min(0),
        overdue: z.boolean(),
      }),
    )
    .max(unknownNodesMax)
    .optional(),
  rebalance: rebalanceSchema.optional(),
});
export type Summary = z.infer<typeof summarySchema>;

/** `resend`: a report was missed, or the leader is new: send everything. */
export const reportAnswerSchema = z.looseObject({
  leads: z.boolean(),
  resend: z.boolean(),
  /**
   * Pins of the report that its node is not allocated and that have their verified copies
   * elsewhere: where the node's own catalog says the same, it may forget them. Also those of its
   * `lastStates` and `leftStates` that may go.
   */
  released: z.array(cid).max(reportPinsMax).default([]),
  summary: summarySchema.nullable().default(null),
  /** The reporting node is flapping; for this long it should lead only as a last resort. */
  flapsForMs: z.number().min(0).default(0),
  /** Without it, a member of release 0.7 would list all its copies. */
  byException: z.boolean().optional(),
});
export type ReportAnswer = z.infer<typeof reportAnswerSchema>;

/** Who holds these pins? Asked of the leader, which hears every node's reports. */
export const copiesSchema = z.looseObject({
  /** The names of those pins that edits may have passed by now. Their current states answer. */
  names: z.record(cid, z.string().max(64)).optional(),
  cids: z.array(cid).max(1000),
  /** A client has been waiting for these copies for a while. */
  awaited: z.boolean().optional(),
  /** The holders may wait this long for their copies to be complete before they answer. */
  waitMs: z.number().min(0).max(1000).optional(),
});
export type Copies = z.infer<typeof copiesSchema>;

export const copiesAnswerSchema = z.looseObject({
  leads: z.boolean(),
  /** Some members have still to tell this leader what they hold. */
  gathering: z.boolean().default(false),
  pins: z
    .array(
      z.looseObject({
        cid,
        copies: z
          .array(
            z.looseObject({
              peerId,
              status: pinStatusSchema,
              verified: z.boolean(),
              /** This leader has still to ask for its proof. */
              unasked: z.boolean().default(false),
              ageMs: z.number().min(0),
            }),
          )
          .max(1000),
        /** The state of each allocated or listed copy. */
        states: z
          .array(
            z.looseObject({
              peerId,
              state: z.string().max(64),
              cause: z.string().max(64).nullable(),
              /** The copy does not count yet, but probably will. */
              checking: z.boolean(),
            }),
          )
          .max(1000)
          .optional(),
        /** Why it lacks copies, if it does. */
        why: z.string().max(2048).optional(),
      }),
    )
    .max(1000),
});
export type CopiesAnswer = z.infer<typeof copiesAnswerSchema>;

/** A node's own states of the pins that a `copiesSchema` request names. */
export const holdingsAnswerSchema = z.looseObject({ pins: z.array(pinStatusSchema).max(1000) });
export type HoldingsAnswer = z.infer<typeof holdingsAnswerSchema>;

/** Which allocated copies do not count, although their nodes do? Asked of the leader, in pages. */
export const gapsSchema = z.looseObject({ after: cid.nullable() });
export type Gaps = z.infer<typeof gapsSchema>;

export const gapsAnswerSchema = z.looseObject({
  pins: z.array(z.looseObject({ cid, peers: z.array(peerId).max(1000) })).max(1000),
  next: cid.nullable(),
  /** On the first page: every busy name, with its holders that are far behind. */
  names: z
    .array(z.looseObject({ name: z.string().max(64), peers: z.array(peerId).max(1000) }))
    .max(10_000)
    .optional(),
  /** Too many pins are too new for the nodes' reports, and are left out. */
  isPartial: z.boolean().optional(),
});
export type GapsAnswer = z.infer<typeof gapsAnswerSchema>;

/** Who has this version of a name, or what is left of its edits? Asked of the leader. */
export const survivorsSchema = z.looseObject({
  name: z.string().max(64),
  /** A version that edits have passed since stands for the last version that they made. */
  version: z.int().min(0),
  /** How long the leader may wait for the reports of running nodes. */
  waitMs: z.number().min(0).max(60_000),
});
export type Survivors = z.infer<typeof survivorsSchema>;

export const survivorsAnswerSchema = z.looseObject({
  /**
   * `held`: a node has confirmed its copy. `unknown`: a running node has yet to answer or report.
   * `absent`: no running node has it, but a member is down. `lost`: no member has it.
   */
  state: z.enum(['held', 'unknown', 'absent', 'lost']),
  /**
   * The last states that it succeeds, newest first. `isOwn`: it is not of a removed name.
   * `isPinned`: the leader has pinned it as a stranded state.
   */
  states: z
    .array(reportedLagSchema.extend({ isOwn: z.boolean(), isPinned: z.boolean() }))
    .max(lastStatesMax),
});
export type SurvivorsAnswer = z.infer<typeof survivorsAnswerSchema>;

/** The nodes that take the first copies of new content. The request has no body. */
export const takersAnswerSchema = z.looseObject({
  term: z.int().min(0),
  takers: z
    .array(
      z.looseObject({
        peer: peerId,
        zone: z.string().max(255),
        health: z.enum(['healthy', 'degraded', 'unhealthy', 'unknown']),
        bytesFree: z.number(),
      }),
    )
    .max(1000),
});
export type TakersAnswer = z.infer<typeof takersAnswerSchema>;
export type Taker = TakersAnswer['takers'][number];

/** The most copies that one `challenges` order names. */
export const challengesMax = 128;

export const orderSchema = z.looseObject({
  epoch: hex32,
  term: z.int().min(0),
  order: z.discriminatedUnion('type', [
    /** Sync with the catalog now: these pins are allocated to the receiver. */
    z.looseObject({ type: z.literal('hurry'), cids: z.array(cid).max(1000) }),
    /** Prove that you hold this block of the DAG. Only a leader of release 0.7 asks that. */
    z.looseObject({
      type: z.literal('challenge'),
      cid,
      blockIndex: z.int().min(0),
      nonce: z.string().min(16).max(128),
    }),
    /** Prove one block of each DAG: number `pick` modulo its number of blocks. */
    z.looseObject({
      type: z.literal('challenges'),
      picks: z.array(z.looseObject({ cid, pick: z.int().min(0) })).max(challengesMax),
      nonce: z.string().min(16).max(128),
      /** Count the blocks with their repeats. A leader of release 0.7 may ask without it. */
      descends: z.boolean().optional(),
    }),
    /** Read and hash every block of the DAG again. */
    z.looseObject({ type: z.literal('verify'), cid }),
    /** Say how large these copies are. */
    z.looseObject({ type: z.literal('measure'), cids: z.array(cid).max(1000) }),
  ]),
});
export type Order = z.infer<typeof orderSchema>;

/** `ownBytes`: the blocks that no other copy on the node has, and that its removal would free. */
const copySizeSchema = z.object({ bytes: z.number().min(0), ownBytes: z.number().min(0) });
export type CopySize = Readonly<z.infer<typeof copySizeSchema>>;

export const orderAnswerSchema = z.looseObject({
  executed: z.boolean(),
  fence: z.int().min(0),
  proof: z.string().max(128).nullable(),
  blocks: z.int().min(0).nullable(),
  /**
   * For `challenges`: null if the copy is not complete, and no proof if the block is unreadable.
   */
  proofs: z
    .array(z.looseObject({ proof: z.string().max(128).nullable() }).nullable())
    .max(challengesMax)
    .optional(),
  /** For `measure`: null if the copy is not complete. */
  sizes: z.array(copySizeSchema.nullable()).max(1000).optional(),
});
export type OrderAnswer = z.infer<typeof orderAnswerSchema>;

/** What a node answers to an order that has passed the fence. */
export type OrderResult = Pick<OrderAnswer, 'proof' | 'blocks' | 'proofs' | 'sizes'>;

/** A liveness probe; request and response are empty. */
export const probeRequest = 'health.probe';
/** Do you reach this peer? */
export const reachRequest = 'health.reach';

export const reachSchema = z.looseObject({ peer: peerId });
export type Reach = z.infer<typeof reachSchema>;

export const reachAnswerSchema = z.looseObject({
  /** `unknown`: it keeps no link to that peer and can't tell. */
  answer: z.enum(['reached', 'not-reached', 'unknown']),
});
export type ReachAnswer = z.infer<typeof reachAnswerSchema>;

/** Dial me, on a connection of its own, at the addresses that you know of me. */
export const dialBackRequest = 'health.dial-back';
export const dialBackAnswerSchema = z.looseObject({ reached: z.boolean() });
export type DialBackAnswer = z.infer<typeof dialBackAnswerSchema>;

/** What does your wall clock show? */
export const timeRequest = 'trust.time';
export const timeAnswerSchema = z.looseObject({ wallMs: z.number() });
type TimeAnswer = z.infer<typeof timeAnswerSchema>;

export function encodeNodeMessage(
  value:
    | Hello
    | Admit
    | Admitted
    | Report
    | ReportAnswer
    | Order
    | OrderAnswer
    | Copies
    | CopiesAnswer
    | HoldingsAnswer
    | Gaps
    | GapsAnswer
    | Survivors
    | SurvivorsAnswer
    | TakersAnswer
    | DaemonRequest
    | UpkeepRequest
    | UpkeepAnswer
    | Reach
    | ReachAnswer
    | DialBackAnswer
    | TimeAnswer
    | IndexerAnswer
    | Electable
    | SafetyQuestion
    | SafetyAnswer
    | StopRelease
    | RemovalQuestion
    | RemovalAnswer
    | BallotsQuestion
    | BallotsAnswer
    | Leave
    | ClusterDaemon
    | ClusterDaemonAnswer
    | PinsetRequest
    | PinsetAnswer,
): Uint8Array {
  return encodeCbor(value);
}

/** The value, checked; throws `bad-request` that names message and field. */
export function decodeNodeMessage<T>(what: string, schema: z.ZodType<T>, bytes: Uint8Array): T {
  return checked(what, schema, fromPeer(what, bytes));
}
