/**
 * Prometheus counts and durations of HTTP requests. The label is the route pattern, never the path,
 * so the number of series is fixed.
 */
import { Counter, Histogram, Registry } from '@prometheus-io/client';
import { type Gathered, gathered } from '#base/system/gathered.ts';

export interface HttpMetrics {
  /** Returns the function that records each request of one route. */
  observer(route: string): (status: number, seconds: number) => void;
  /** Prometheus text. */
  render(): Promise<string>;
}

export function createHttpMetrics(): HttpMetrics {
  const registry = new Registry();
  const requests = new Counter({
    name: 'bellwether_http_requests_total',
    help: 'Requests answered, by route and status.',
    labelNames: ['route', 'status'],
    registers: [registry],
  });
  const durations = new Histogram({
    name: 'bellwether_http_request_seconds',
    help: 'From the request line to the end of the response.',
    labelNames: ['route'],
    buckets: [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    registers: [registry],
  });
  const all: Gathered[] = [];
  return {
    observer(route) {
      durations.zero({ route });
      const statuses = gathered((status) => requests.inc({ route, status }));
      const times = gathered((seconds) => durations.observe({ route }, seconds));
      all.push(statuses, times);
      return (status, seconds) => {
        statuses.add(status);
        times.add(seconds);
      };
    },
    render: () => {
      for (const samples of all) samples.flush();
      return registry.metrics();
    },
  };
}
