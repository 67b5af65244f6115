/**
 * Releases the versions that a name no longer keeps, once its current version is verified. It runs
 * on the leader and keeps no state, so a restart or a new leader goes on from the rows.
 */

import { asAgentError } from '../../base/error.ts';
import type { NameRecord } from '../../catalog/names.ts';
import type { Agent } from '../../http/agent.ts';
import { timeoutMsDefault } from '../../http/server/fields.ts';
import { pinNow } from '../pins/listing.ts';
import { supersedes } from '../requests/status.ts';
import { trimCommands } from './changes.ts';
import { localRead } from './resolve.ts';

type Deps = Pick<Agent, 'query' | 'propose' | 'pin' | 'leader' | 'operations'>;

/** The number of newest versions that must stay. */
async function neededOf(agent: Deps, { versions, settings }: NameRecord): Promise<number> {
  const current = await pinNow(agent, versions[0].cid);
  if (current === null || !supersedes(current, current)) return versions.length;
  const surplus = versions.slice(settings.keep);
  const pins = await Promise.all(surplus.map(({ cid }) => pinNow(agent, cid)));
  return settings.keep + 1 + pins.findLastIndex((old) => old !== null && !supersedes(current, old));
}

/** One round. A change that is refused is tried again in the next. */
export async function releaseOldVersions(agent: Deps): Promise<void> {
  if (!agent.leader().acting) return;
  for (const name of (await agent.query('names.withSurplus', {}, localRead)).value) {
    if (!agent.leader().acting || (await agent.operations.paused()) !== null) return;
    const { value: record } = await agent.query('names.get', { name }, localRead);
    if (record === null) continue;
    const kept = await neededOf(agent, record);
    if (kept >= record.versions.length) continue;
    const commands = await trimCommands(agent, record, { kept, isConfirmed: false });
    await agent
      .propose({ type: 'batch', commands }, { idempotency: null, timeoutMs: timeoutMsDefault })
      .catch((thrown: unknown) => {
        if (asAgentError(thrown).code !== 'needs-confirmation') throw thrown;
      });
  }
}
