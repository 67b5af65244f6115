/** The status page. */
import { z } from 'zod';
import { rebalanceSchema } from '../cluster/node-message.ts';
import { engines } from '../enums.ts';
import { severities } from '../fleet/alert-rules.ts';
import { BackupStatus } from './backups.ts';
import {
  Health,
  HealthComponent,
  HealthReason,
  LeaderNode,
  Member,
  MemberState,
  Role,
} from './cluster.ts';
import { Daemon } from './daemons.ts';
import { Lock } from './locks.ts';
import { flag, int, number, rank, text, time } from './parts.ts';
import { IndexingProgress } from './search.ts';

export const Voter = z.object({
  name: text,
  role: Role.nullable(),
  state: z.enum(['leader', 'follower', ...MemberState.options]),
});

export const Election = z.object({
  state: z.enum(['leader', 'candidate', 'follower', 'learner']),
  acting: flag,
  inProgress: flag,
  degraded: text.nullable().describe('Why this node leads although it is unfit'),
  leader: LeaderNode.nullable(),
  term: int,
  leaseMsRemaining: number,
  voters: z.array(Voter),
  learners: z.array(Voter),
  quorum: int,
  failureTolerance: int,
  evidenceAgeMs: int
    .nullable()
    .optional()
    .describe("The age of the leader's word on the voters; null if this node has none"),
});

/** A former member. A failed node is still a member. */
export const DepartedMember = z.object({
  name: text,
  peerId: text,
  role: Role,
  state: z.enum(['left', 'forgotten']),
  by: text.nullable(),
  since: time.nullable(),
});

const refusals = <Shape extends z.ZodRawShape>(more: Shape) =>
  z.object({
    total: int,
    last: z.object({ at: time, code: text, detail: text, ...more }).nullable(),
  });

export const Trust = z.object({
  certificate: z.object({ serial: text, generation: int, expiresAt: time }),
  refused: refusals({ peer: text, name: text.nullable(), what: text }),
  connectionsRefused: refusals({
    host: z.enum(['mesh', 'content']),
    address: text,
    peer: text.nullable(),
  }),
  identityClash: z
    .object({ since: time, address: text.nullable(), stoppedVoting: flag })
    .nullable(),
});

export const Replication = z.object({
  pins: int,
  underReplicated: int,
  arriving: int.optional().describe('Under-replicated pins that were just added; absent if none'),
  withoutCopy: int
    .optional()
    .describe('Under-replicated pins that no running node has any more; absent if none'),
  /** Pins that are neither verified nor known to be short; null except on the leader. */
  checking: int.nullable(),
  overReplicated: int,
  outsideRule: int.optional().describe('Pins whose rule too few nodes match; absent if none'),
  stranded: z
    .array(z.object({ name: text, cid: text, index: int, node: text }))
    .optional()
    .describe('The newest state of each name whose current one no running node has'),
  detached: z
    .array(z.object({ name: text, cid: text, index: int, node: text }))
    .optional()
    .describe('Pinned states whose later edits are lost, and that a plain rollback does not reach'),
  fetching: int,
  bytesWaiting: number.optional().describe('What those copies still lack; absent if nothing'),
  sending: z
    .object({ bytesPerSecond: number, limitBytesPerSecond: number })
    .optional()
    .describe("This node's blocks to other zones; absent without content.sendBytesPerSecond"),
  failed: int,
  unknown: z
    .array(z.object({ node: text, peerId: text, cause: text, forMs: int, overdue: flag }))
    .optional()
    .describe('Storing members whose copies do not count; overdue ones are repaired like a loss'),
  /** Absent for the first seconds of a leader. */
  rebalance: rebalanceSchema.optional(),
  bytesStored: number,
  bytesFree: number,
  /** Set while kubo is down or not measured yet. `bytesFree` is then 0. */
  isRoomUnknown: flag.optional(),
  /** This node's scrub. */
  scrub: z
    .object({
      periodMs: number,
      /** Whether this pass runs at full speed, because damage was found. */
      urgent: flag,
      /** The copies that this pass has read, of about `total`. */
      checked: int,
      total: int,
      damaged: int,
      /** When the last whole pass ended; null before the first. */
      finishedAt: time.nullable(),
    })
    .optional(),
});

/** The ipfs-cluster that the agents run. Its secret is never shown. */
export const Federation = z.object({
  peers: z.array(z.object({ node: text, kind: text, peerId: text, trusted: flag })),
  leaderService: text.nullable(),
  mirror: z.object({
    state: z.enum(['off', 'following', 'mirroring', 'queued']),
    code: text.nullable(),
    detail: text.nullable(),
    pins: int,
    queued: int,
    incoming: int
      .optional()
      .describe('Pins that are new or changed in ipfs-cluster, and not yet here'),
    removalsHeld: int.optional().describe('Pins that ipfs-cluster has dropped and we keep'),
    listedAgoMs: int.optional().describe("The age of the leader's list of ipfs-cluster's pins"),
  }),
  /** What the followers hold besides the planned copies. `bytes` is the size of a kubo's repo. */
  followers: z.array(
    z.object({
      node: text,
      pins: int,
      bytes: number,
      /** The pins that it should hold and does not, if any. */
      missing: int.optional(),
    }),
  ),
});

const epoch = { epoch: int, epochId: text, parentEpochId: text.nullable() };
const daemon = Daemon.pick({
  mode: true,
  desired: true,
  state: true,
  pid: true,
  ports: true,
  restarts: true,
  cooldownMsRemaining: true,
}).extend({ health: Health, score: int.nullable() });

export const Incident = z.object({
  code: text,
  severity: z.enum(severities),
  nodes: z.array(text).describe('The members that it is about'),
  forMs: number.nullable().describe('How long it has lasted, if that is known'),
  text: text.describe('What is wrong, what is at risk and what to do; commands in backquotes'),
});

export const Status = z.object({
  incidents: z.array(Incident).describe('What is wrong now, the most severe first'),
  mode: z.enum(['normal', 'degraded']),
  degradedReason: text.nullable(),
  cluster: z.object({
    id: text,
    name: text,
    ...epoch,
    strays: z.array(z.object({ name: text, ...epoch })).describe('Members in another epoch'),
  }),
  warnings: z.array(z.object({ code: text, detail: text, remedy: text })),
  node: z.object({
    name: text,
    peerId: text,
    role: Role,
    rank,
    zone: text,
    version: text,
    startedAt: time,
    canLead: flag,
    cannotLeadReason: text.nullable(),
  }),
  election: Election,
  members: z.array(Member),
  departed: z.array(DepartedMember),
  trust: Trust,
  counts: z.object({ total: int, healthy: int, byRole: z.record(text, int) }),
  log: z.object({ firstIndex: int, lastIndex: int, commitIndex: int, appliedIndex: int }),
  content: z.object({ engine: z.enum(engines) }),
  replication: Replication.nullable(),
  index: z.record(text, int).describe('The number of rows in each index'),
  indexing: IndexingProgress,
  federation: Federation.nullable(),
  publishesContent: flag,
  daemons: z.record(text, daemon),
  health: z.object({
    state: Health,
    score: int.nullable(),
    reasons: z.array(HealthReason),
    components: z.array(HealthComponent),
  }),
  /** null if this node serves no MCP. */
  mcp: z.object({ running: flag, port: int.nullable() }).nullable(),
  paused: z.object({ by: text, reason: text, until: time.nullable() }).nullable(),
  locks: z.array(Lock).optional(),
  backup: BackupStatus.optional().describe(
    'Absent until a backup to a target is made or scheduled',
  ),
  backupPaths: z.array(text).optional().describe('Hashes of the paths that have had a target'),
});
