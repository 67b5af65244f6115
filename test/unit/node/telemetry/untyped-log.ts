import { createEventLog, type EventLog } from '../../../../src/node/telemetry/event-log.ts';

/** The real event log, typed to take made-up events. */
export const createUntypedLog = createEventLog as (
  ...args: Parameters<typeof createEventLog>
) => Omit<EventLog, 'append'> & { append(type: string, data: object): void };
