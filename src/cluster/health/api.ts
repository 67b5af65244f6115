/** The health module's interface: the health of this node and of every other member. */
import type { Ms, PeerId } from '#base/brand.ts';
import type { HealthGossip, Resources } from '#base/wire/cluster/health-record.ts';
import type { MeshHealing } from '../mesh/api.ts';
import type { Grade } from './rules/grade.ts';
import type { MeshStats } from './rules/mesh-score.ts';
import type { MemberState } from './rules/watched-member.ts';

export interface MemberHealth {
  readonly state: MemberState;
  /** Age of its last message, direct or by gossip; null if there was none. */
  readonly lastSeenMs: Ms | null;
  readonly health: Grade | 'unknown';
  readonly score: number | null;
  /** Its last health record; null if none has arrived. */
  readonly record: HealthGossip | null;
  readonly recordAgeMs: Ms | null;
  /** How long a flapping member must still stay up to count as steady; 0 if it is steady. */
  readonly flapsForMs: Ms;
}

/** The mesh report that the HTTP API returns. */
export interface MeshReport extends MeshStats {
  readonly peerId: PeerId;
  readonly port: number | null;
  readonly addresses: readonly string[];
  readonly protocols: readonly string[];
  /** The number of configured peer addresses. */
  readonly bootstrapPeers: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  readonly lastHealAt: string | null;
}

export interface HealthWatch {
  start(): void;
  /** Publishes a last record, which marks the stop as deliberate. */
  stop(): Promise<void>;
  /** The health of any member, this node included. */
  of(peer: PeerId): MemberHealth;
  /** Takes the leader's flapping verdict. A node can't count its own restarts and disconnects. */
  flaps(forMs: Ms): void;
  /** This node's score as used in elections; null before the first measurement. */
  score(): number | null;
  resources(): Resources | null;
  meshReport(): MeshReport;
  /** Redials peers, asks them for addresses, rejoins gossip and emits an event. */
  healMesh(why: string): Promise<MeshHealing>;
}
