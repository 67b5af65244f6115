/**
 * The log's header names its owner: cluster, epoch and the peer id of the identity key. Key and log
 * belong together, so a log of another identity, cluster or epoch is refused. The header is written
 * last when a log is created; without it, the log does not exist yet.
 */
import { z } from 'zod';
import { AgentError } from '../base/error.ts';
import { firstIssues } from '../wire/decode-checked.ts';

export const headerName = 'header';

const schema = z.object({
  format: z.literal(1),
  clusterId: z.string(),
  epoch: z.string(),
  identity: z.string(),
});
export type StoreHeader = Readonly<z.infer<typeof schema>>;

export function parseHeader(value: unknown): StoreHeader {
  const parsed = schema.safeParse(value);
  if (!parsed.success)
    throw new AgentError('damaged', `the log's header: ${firstIssues(parsed.error)}`);
  return parsed.data;
}

/** Refuses a log of another identity, cluster or epoch; the text names both sides. */
export function checkHeader(
  found: StoreHeader,
  own: Omit<StoreHeader, 'format'>,
  dir: string,
): void {
  if (found.identity !== own.identity)
    throw new AgentError(
      'damaged',
      `the log in ${dir} belongs to the identity ${found.identity}, but this node's key is ` +
        `${own.identity}: a key and its log belong together`,
    );
  if (found.clusterId !== own.clusterId)
    throw new AgentError(
      'cluster-mismatch',
      `the log in ${dir} belongs to the cluster ${found.clusterId}, not ${own.clusterId}`,
    );
  if (found.epoch !== own.epoch)
    throw new AgentError(
      'epoch-mismatch',
      `the log in ${dir} belongs to the epoch ${found.epoch}, not ${own.epoch}`,
    );
}
