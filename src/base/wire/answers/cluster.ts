/** Members, the leader, the probes, and the reports of elections. */
import { z } from 'zod';
import { roles } from '../cluster/member.ts';
import { flag, freshness, int, number, rank, text, texts, time } from './parts.ts';

export const Role = z.enum(roles);
export const MemberState = z.enum(['alive', 'suspect', 'failed', 'left']);
export const Health = z.enum(['healthy', 'degraded', 'unhealthy', 'unknown']);

const statusUrl = text
  .nullable()
  .describe('null if unknown, or if it is loopback on another machine');

export const Member = z.object({
  name: text,
  peerId: text,
  role: Role,
  rank,
  zone: text,
  addresses: texts,
  statusUrl,
  version: text.nullable(),
  release: text.nullable().describe('The commit or checksum of an automatic update'),
  capabilities: texts,
  state: MemberState,
  health: Health,
  score: int.nullable(),
  lastSeenMs: number.nullable().describe('Age of its last message'),
  draining: flag,
  flapping: flag,
  alarms: texts,
  dialable: flag.nullable(),
  notDialledBy: texts,
  incarnation: int.nullable(),
  engine: text.optional().describe('Absent until it reports'),
  usage: z
    .object({
      cpuPercent: number.nullable(),
      memoryPercent: number,
      diskPercent: number.nullable(),
    })
    .optional()
    .describe('Of its machine, while its report is current'),
  daemonStates: z
    .record(text, text)
    .nullable()
    .describe('The state of each daemon in use, by type; null unless its report is current'),
  chain: z
    .object({
      network: text,
      height: int,
      epochsBehind: int,
      state: text.describe(
        '`synced`, `behind`, `stuck`, `silent`, `forked`, `other-network`, `disputed` or `halted`',
      ),
    })
    .optional()
    .describe('Its Filecoin node, while that runs and its report is current'),
});
export const MemberList = z.object({ members: z.array(Member), ...freshness });

export const HealthReason = z.object({ component: text, code: text, deduction: int, detail: text });
export const HealthComponent = z.object({ name: text, score: int, weight: number });

const gpu = z.object({
  name: text,
  memory_total: number,
  memory_free: number,
  memory_used: number,
});
export const Resources = z.object({
  cpuPercent: number.nullable(),
  memoryPercent: number,
  diskPercent: number.nullable(),
  diskFreeBytes: number.nullable(),
  diskOutOfInodes: z.boolean().optional(),
  load: z.array(number),
  gpu: z.object({ gpu_count: int, gpu_devices: z.array(gpu) }).nullable(),
  capacity: z.object({ cores: int, memoryBytes: number }).optional(),
});

const daemon = z.object({
  type: text,
  mode: text,
  state: text,
  score: int.nullable(),
  version: text.nullable(),
});
/** The member's row, and its last health record with its age. */
export const MemberDetail = Member.extend({
  stale: flag.describe(
    'The member is down or its record is overdue, so the figures describe the past',
  ),
  healthReasons: z.array(HealthReason),
  components: z.array(HealthComponent),
  healthAgeMs: number.nullable(),
  daemons: z.record(text, daemon),
  daemonsAgeMs: number.nullable(),
  unreachable: texts.describe('The members that it cannot reach'),
  voterLinks: z
    .object({ leaseMs: number, roundTripsMs: z.record(text, number) })
    .optional()
    .describe("A voter's lease, and its round trips to the other voters by name"),
  resources: Resources.nullable(),
  resourcesAgeMs: number.nullable(),
});

export const LeaderNode = z.object({
  name: text,
  peerId: text,
  role: Role,
  rank,
  statusUrl,
});
export const Leadership = z.object({
  acting: flag.describe('This node leads and acts right now'),
  leader: LeaderNode.nullable(),
  term: int,
  /** Since when this leader is known here. */
  since: time.nullable(),
  reason: text.nullable(),
});

export const Alive = z.object({ alive: z.literal(true) });
export const Readiness = z.object({
  ready: flag,
  /** Any of `joined`, `catalog-replayed`, `leader-known`, `quorum`, `member` and `content`. */
  unmet: texts,
  mode: z.enum(['normal', 'degraded']),
  degradedReason: text.nullable(),
});

export const Ballot = z.object({
  term: int,
  epoch: text,
  candidate: text,
  kind: z.enum(['pre-vote', 'vote']),
  won: flag,
  startedMs: number,
  endedMs: number,
  candidateRank: int,
  health: number.nullable(),
  linksClosed: texts,
  lastTerm: int,
  lastIndex: int,
  voters: texts,
  outgoing: texts.nullable(),
  transfer: flag.describe('The previous leader requested this election'),
  heldBack: flag,
  standings: z.array(z.object({ peer: text, rank: int, leads: flag })),
  vetoes: z.array(z.object({ from: text, atMs: number, followed: flag })),
  patience: z.object({ firstVetoMs: number.nullable(), patienceMs: number, voidAfterMs: number }),
  answers: z.array(
    z.object({
      from: text,
      granted: flag,
      code: text,
      rank: int,
      lastTerm: int,
      lastIndex: int,
      cannotLead: text.nullable(),
    }),
  ),
});

export const TermList = z.object({
  terms: z.array(z.object({ term: int, leader: text.describe('Its name'), since: time })),
});

export const WhyNot = z.object({ peer: text, term: int, winner: text, code: text });
export const ElectionReport = z.object({
  ballot: Ballot,
  recount: z.enum(['won', 'lost', 'pending']),
  agrees: flag.describe('The recount matches the recorded outcome'),
  granted: texts,
  refused: z.array(z.object({ peer: text, code: text })),
  others: z.array(WhyNot),
});
export const LeaderReport = z.object({
  leader: text,
  term: int,
  election: ElectionReport.nullable(),
});
/** What is known of the election of one term, across the cluster. */
export const TermReport = z.object({
  term: int,
  /** The winner's ballot, from the log; null: nobody won, or it is not here (yet). */
  election: ElectionReport.nullable(),
  /** The candidates' other ballots of that term: failed votes and pre-votes. */
  attempts: z.array(ElectionReport),
  unheard: texts.describe('Members that did not answer'),
});
