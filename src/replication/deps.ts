/** What the replication module needs from the agent. */
import type { PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Config } from '#cluster/config/config.ts';
import type { DataFolder } from '#cluster/datadir/data-folder.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { Node } from '#cluster/node/node.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import type { NodeContent } from '#content/api.ts';

export interface ReplicationDeps {
  readonly node: Pick<
    Node,
    | 'self'
    | 'mesh'
    | 'replica'
    | 'directory'
    | 'leadership'
    | 'stores'
    | 'peers'
    | 'member'
    | 'certificate'
  >;
  readonly config: Config;
  readonly content: Omit<NodeContent, 'start' | 'stop' | 'reads'>;
  readonly clock: Clock;
  readonly metrics: AgentMetrics;
  readonly folder: Pick<DataFolder, 'contentDir'>;
  /** Identifies this process among the node's starts. */
  readonly incarnation: number;
  readonly health: Pick<HealthWatch, 'of' | 'flaps'>;
  /** No automatic action may be carried out now. */
  readonly paused: () => boolean;
  readonly isDraining: (peer: PeerId) => boolean;
  /** Whether some member has the turn to stop. */
  readonly isStopReserved: () => boolean;
  readonly event: EmitEvent;
  /** Writes a log line at `debug`. */
  readonly trace: (type: string, data: Record<string, unknown>) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}
