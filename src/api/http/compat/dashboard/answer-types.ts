/** The parts of the compatibility API's answers that its modules build. */
import type { Sent } from '../../server/route.ts';

export type Backend = Sent<'CompatBackend'>;
export type Cluster = Sent<'CompatCluster'>;
export type Overview = Sent<'CompatOverview'>['data'];
export type Alert = Overview['alerts'][number];
export type Realtime = Sent<'CompatRealtimeMetrics'>['data'];
export type ActionAnswer = Sent<'CompatAction'>['data'];
export type DaemonStatus = Sent<'CompatDaemon'>;
export type DaemonStatusAnswer = Sent<'CompatDaemonStatus'>;
