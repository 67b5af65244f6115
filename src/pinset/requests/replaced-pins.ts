/**
 * Releases the pins that requests have replaced, once a later pin of the same request is verified.
 * It runs on the leader and keeps no state, so a restart or a new leader goes on from the rows.
 */

import type { LogIndex } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import type { Agent } from '../../http/agent.ts';
import { timeoutMsDefault } from '../../http/server/fields.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { pinNow } from '../pins/listing.ts';
import { createPinningRows, putRow, type Replaced, type Row, removeRow } from './rows.ts';
import { supersedes } from './status.ts';

type Deps = Pick<Agent, 'query' | 'propose' | 'copiesDefault' | 'pin' | 'leader' | 'operations'>;

/** One round. A change that is refused is tried again in the next. */
export async function releaseReplacedPins(agent: Deps): Promise<void> {
  const rows = createPinningRows(agent);
  let isGuarded = false;

  /** Resolves with the entry's index, or null if it was refused. */
  async function commit(commands: SimpleCommand[]): Promise<LogIndex | null> {
    if (isGuarded && commands.some(({ type }) => type === 'pin.rm')) return null;
    try {
      const how = { idempotency: null, timeoutMs: timeoutMsDefault };
      const result = await agent.propose({ type: 'batch', commands }, how);
      return result.ok ? result.index : null;
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'needs-confirmation') throw thrown;
      isGuarded = true;
      return null;
    }
  }

  async function settle(row: Row<Replaced>): Promise<void> {
    const { createdMs, cids } = row.value;
    const request = await rows.get('request', createdMs);
    if (request === null) {
      // A node of release 0.2.0 removed the request, perhaps for one that is not verified yet.
      const releases = await Promise.all(cids.map((cid) => rows.release(cid, { keepPin: true })));
      await commit([removeRow(row), ...releases.flat()]);
      return;
    }
    const pins = await Promise.all([...cids, request.value.cid].map((cid) => pinNow(agent, cid)));
    let left = cids;
    let { version } = row;
    for (const [at, cid] of cids.entries()) {
      const old = pins[at] ?? null;
      const later = pins.slice(at + 1);
      if (old !== null && !later.some((pin) => pin !== null && supersedes(pin, old))) continue;
      const rest = left.filter((one) => one !== cid);
      const committed = await commit([
        rest.length === 0
          ? removeRow({ ...row, version })
          : putRow('replaced', { createdMs, cids: rest }, version),
        ...(await rows.release(cid, { keepPin: old === null })),
      ]);
      if (committed === null) continue;
      left = rest;
      version = committed;
    }
  }

  if (!agent.leader().acting) return;
  for await (const page of rows.pages('replaced', 'local'))
    for (const row of page) {
      if (!agent.leader().acting || (await agent.operations.paused()) !== null) return;
      await settle(row);
    }
}
