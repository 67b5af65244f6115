import { expect, test } from 'vitest';
import { createMetrics } from '#cluster/telemetry/metrics.ts';

test('times are exported in seconds, as Prometheus expects', async () => {
  const metrics = createMetrics();
  metrics.stage('fsync', 250);
  const page = await metrics.registry.metrics();
  metrics.stop();
  expect(page).toContain('\nbellwether_write_stage_seconds_sum{stage="fsync"} 0.25\n');
  const below = (bound: number): string =>
    `\nbellwether_write_stage_seconds_bucket{le="${bound}",stage="fsync"}`;
  expect(page).toContain(`${below(0.128)} 0\n`);
  expect(page).toContain(`${below(0.256)} 1\n`);
  expect(page).toContain('\n# TYPE bellwether_event_loop_delay_seconds histogram\n');
  expect(page).not.toMatch(/^# TYPE \w+_ms /m);
});
