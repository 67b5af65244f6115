/** What an operator asks of a node's daemons, through that node or another one. */
import { z } from 'zod';
import { scopes } from '../trust/api-token.ts';

/** The node that runs the daemon knows the types. */
const daemon = z.string().max(64);
export const actMsMax = 120_000;
const timeoutMs = z.int().min(1).max(actMsMax);
/** The token that the asking node has checked. It goes into the audit log. */
const caller = z.object({
  id: z.string().max(128),
  name: z.string().max(128).nullable(),
  scope: z.enum(scopes),
});

export const logCursor = z.string().regex(/^\d{1,20}:\d{1,20}$/);
export const daemonActions = ['start', 'stop', 'restart'] as const;

export const snapshotSource = z.string().min(1).max(4096);
const renewalOrder = z.object({
  /** A file or URL; null for the node's usual source. */
  from: snapshotSource.nullable(),
  fromMember: z.boolean().optional(),
  keep: z.boolean().optional(),
  force: z.boolean(),
  discardOld: z.boolean(),
  confirm: z.boolean(),
});
export type RenewalOrder = z.infer<typeof renewalOrder>;

export const daemonRequestSchema = z.discriminatedUnion('type', [
  z.looseObject({ type: z.literal('list') }),
  /** With a timeout, the daemon is probed first. */
  z.looseObject({ type: z.literal('status'), daemon, timeoutMs: timeoutMs.nullable() }),
  z.looseObject({
    type: z.literal('logs'),
    daemon,
    lines: z.int().min(1).max(1000),
    after: logCursor.nullable(),
  }),
  z.looseObject({ type: z.literal('heal'), daemon, on: z.boolean(), caller }),
  z.looseObject({
    type: z.literal('act'),
    daemon,
    action: z.enum(daemonActions),
    force: z.boolean(),
    /** Under the stop reservation. */
    inTurn: z.boolean().optional(),
    timeoutMs,
    caller,
  }),
  z.looseObject({ type: z.literal('renew'), daemon, order: renewalOrder, caller }),
]);
export type DaemonRequest = z.infer<typeof daemonRequestSchema>;
