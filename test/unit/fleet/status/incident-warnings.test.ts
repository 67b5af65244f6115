import { expect, test } from 'vitest';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import { incidentWarnings } from '#fleet/status/node-view.ts';

const at = '2026-01-01T00:00:00.000Z';
const events: AgentEvent[] = [
  { seq: 1, at, type: 'damage-found', data: { what: 'block', detail: 'first' } },
  { seq: 2, at, type: 'stopping', data: { reason: 'SIGTERM' } },
  { seq: 3, at, type: 'damage-found', data: { what: 'block', detail: 'second' } },
  { seq: 4, at, type: 'log-went-backwards', data: { name: 'w1', peer: 'p', lost: 57 } },
  { seq: 5, at, type: 'damage-repaired', data: { what: 'block', detail: 'read back' } },
];

test('the newest incident of each subject is a warning for a day', () => {
  expect(incidentWarnings(events, Date.parse(at) + 1000)).toMatchObject([
    { code: 'damage-repaired', detail: expect.stringContaining('second') },
    { code: 'log-went-backwards', detail: expect.stringContaining('w1 had lost log entry 57') },
  ]);
  expect(incidentWarnings(events, Date.parse(at) + 86_400_000)).toEqual([]);
});
