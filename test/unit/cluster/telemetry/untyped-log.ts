import { createEventLog, type EventLog } from '#cluster/telemetry/event-log.ts';

/** The real event log, typed to take made-up events. */
export const createUntypedLog = createEventLog as (
  ...args: Parameters<typeof createEventLog>
) => Omit<EventLog, 'append'> & { append(type: string, data: object): void };
