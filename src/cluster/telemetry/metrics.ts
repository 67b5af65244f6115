/**
 * The agent's metrics in one Prometheus registry. Names start with `bellwether_`. No label is a
 * peer id, and the values of a label are capped, so the number of series is bounded. Gauges read
 * their source at each scrape. Counters and histograms gather their samples until then.
 */
import { Counter, Gauge, Histogram, Registry } from '@prometheus-io/client';
import { type Gathered, gathered } from '#base/system/gathered.ts';
import { createLoopLag } from './loop-lag.ts';

export type Stage = 'queue' | 'fsync' | 'commit' | 'apply' | 'answer';

export interface AgentMetrics {
  readonly registry: Registry;
  stage(stage: Stage, ms: number): void;
  count(name: CounterName, by?: number): void;
  /** A gauge whose value is asked for at each scrape; null: not known, so it has no sample. */
  gauge(name: string, help: string, read: () => number | null): void;
  /**
   * A gauge with one label, read at each scrape. Label values that have gone are dropped, and at
   * most `labelsMax` are shown.
   */
  gauges(name: string, help: string, label: string, read: () => Record<string, number>): void;
  /** How late the event loop was since the last call, 99th percentile, ms. */
  recentLagMs(): number;
  stop(): void;
}

const counters = {
  frames_undecodable: 'Frames of peers that did not decode',
  damage_repaired: 'Damaged files and blocks that were found and replaced',
  frames_dropped: 'Frames that could not be queued for a peer',
  frames_sent: 'Consensus frames sent',
  frames_received: 'Consensus frames received',
  proposals: 'Proposals made by this node',
  proposals_failed: 'Proposals that were refused or whose outcome is unknown',
  elections: 'Changes of state seen by this node',
  snapshots_sent: 'Catalog snapshots streamed to others',
  snapshots_received: 'Catalog snapshots received whole',
  snapshots_failed: 'Snapshot streams that failed or did not verify',
  compactions: 'Log compactions',
  orders_executed: 'Orders of a leader executed here',
  orders_refused: 'Orders refused by the fence',
  challenges_passed: 'Copies that proved possession to this leader',
  challenges_failed: 'Copies that failed to prove possession to this leader',
  peers_refused: 'Messages refused because of what the certificate of their sender allows',
  entries_held_back: 'Log entries held back because one peer caused too many of them',
  frames_unjudged: 'Messages that came before the certificate of their sender',
  connections_refused: 'Connections refused for want of a handshake, a certificate or a member',
  tokens_refused: 'Machines that came with a wrong, used or expired join token',
  certificates_issued: 'Certificates that this node signed',
  gossip_refused: 'Gossip records that were refused',
  failures: 'Work that failed and will be tried again, or was given up',
  plan_rounds: 'Rounds of the planner on this node',
  plan_actions: 'Actions that the planner of this node yielded',
} as const;
export type CounterName = keyof typeof counters;

/** The limit on the values of one label, which keeps the page bounded as members change. */
const labelsMax = 200;

const inSeconds = (ms: number): number => ms / 1000;
const stageBuckets = [0.25, 0.5, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 4096].map(inSeconds);
const delayBuckets = [1, 2, 5, 10, 20, 30, 40, 50, 75, 100, 200, 500, 1000, 5000].map(inSeconds);

/** Registers the process's resource usage. It is read at each scrape and not in between. */
function addProcessFigures(registry: Registry): void {
  const registers = [registry];
  new Counter({
    name: 'bellwether_process_cpu_seconds_total',
    help: 'Processor time of the process, seconds',
    registers,
    collect() {
      const { user, system } = process.cpuUsage();
      this.reset();
      this.inc((user + system) / 1e6);
    },
  });
  const memory = {
    process_resident_memory_bytes: ['Resident memory of the process', 'rss'],
    nodejs_heap_size_used_bytes: ['Heap in use by the main thread', 'heapUsed'],
    nodejs_external_memory_bytes: ['Memory outside of the heap', 'external'],
  } as const;
  for (const [name, [help, field]] of Object.entries(memory))
    new Gauge({
      name: `bellwether_${name}`,
      help,
      registers,
      collect() {
        this.set(process.memoryUsage()[field]);
      },
    });
  new Gauge({
    name: 'bellwether_process_start_time_seconds',
    help: 'Start of the process, seconds since the Unix epoch',
    registers,
  }).set(Math.round(performance.timeOrigin / 1000));
}

export function createMetrics(): AgentMetrics {
  const registry = new Registry();
  addProcessFigures(registry);
  const stages = new Histogram({
    name: 'bellwether_write_stage_seconds',
    help: 'Seconds a batch of writes spent per stage',
    labelNames: ['stage'],
    buckets: stageBuckets,
    registers: [registry],
    collect: () => {
      for (const samples of byStage.values()) samples.flush();
    },
  });
  const byStage = new Map<Stage, Gathered>(
    (['queue', 'fsync', 'commit', 'apply', 'answer'] as const).map((stage) => [
      stage,
      gathered((ms) => stages.observe({ stage }, inSeconds(ms))),
    ]),
  );
  const counts = new Map<string, number>();
  for (const [name, help] of Object.entries(counters))
    new Counter({
      name: `bellwether_${name}_total`,
      help,
      registers: [registry],
      collect() {
        this.reset();
        this.inc(counts.get(name) ?? 0);
      },
    });
  const delays = new Histogram({
    name: 'bellwether_event_loop_delay_seconds',
    help: 'How late the event loop of the main thread was, sampled',
    buckets: delayBuckets,
    registers: [registry],
  });
  const lag = createLoopLag((lateMs) => delays.observe(inSeconds(lateMs)));
  return {
    registry,
    stage: (stage, ms) => byStage.get(stage)?.add(ms),
    count: (name, by = 1) => void counts.set(name, (counts.get(name) ?? 0) + by),
    gauge: (name, help, read) => {
      new Gauge({
        name: `bellwether_${name}`,
        help,
        registers: [registry],
        collect() {
          const value = read();
          if (value === null) this.remove();
          else this.set(value);
        },
      });
    },
    gauges: (name, help, label, read) => {
      new Gauge({
        name: `bellwether_${name}`,
        help,
        labelNames: [label],
        registers: [registry],
        collect() {
          this.reset();
          for (const [value, figure] of Object.entries(read()).slice(0, labelsMax))
            this.set({ [label]: value }, figure);
        },
      });
    },
    recentLagMs: () => lag.recentP99Ms(),
    stop: () => lag.stop(),
  };
}
