/** Says why the cluster has stopped taking an adoption's changes, and how to go on. */
import { AgentError } from '../../base/error.ts';
import { mayPass } from '../../client/failure-rules.ts';
import { type Client, ClientError } from '../../client/index.ts';

/** A write to a full disk only times out. The agent's incidents name the cause. */
export async function withCause(client: Client, thrown: unknown): Promise<unknown> {
  if (!(thrown instanceof ClientError) || thrown.reason !== 'refused') return thrown;
  if (!mayPass(thrown) && thrown.code !== 'disk-full') return thrown;
  const incidents = (await client.getStatus().catch(() => null))?.incidents ?? [];
  const lines = [
    `the adoption was interrupted: ${thrown.message}`,
    ...incidents.filter(({ severity }) => severity !== 'info').map(({ text }) => text),
    'Nothing is lost. Repeat the command to continue.',
  ];
  return new AgentError(thrown.code, lines.join('\n'), { cause: thrown });
}
