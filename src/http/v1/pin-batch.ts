/**
 * `POST /v1/pins/batch`: pins and unpins many CIDs with one log entry. An invalid item gets its own
 * error and does not stop the others. The valid items are committed together or not at all.
 */

import { z } from 'zod';
import type { CidText, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { withGiven } from '../../catalog/given-cid.ts';
import type { Holds } from '../../catalog/holds.ts';
import { pinPut } from '../../catalog/pin-request.ts';
import { usersPinsIn } from '../../catalog/query-records.ts';
import { cidOf, cidReferenceOf } from '../../content/formats/cid-reference.ts';
import { isNameReference } from '../../content/formats/name-reference.ts';
import { appliedOf } from '../../node/replica/commit.ts';
import { beforeWrite, localRead, resolveToCid } from '../../pinset/names/resolve.ts';
import { keptFor, type PinCommand, sparingNames } from '../../pinset/pins/held-pins.ts';
import { placementOf } from '../../pinset/pins/placement.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import type { Agent } from '../agent.ts';
import {
  checkCopies,
  cidField,
  contentCidOf,
  isOutdated,
  proposeFor,
  timeoutMs,
} from '../server/fields.ts';
import { type Exchange, type Route, route, type Sent } from '../server/route.ts';
import { endOf, policy } from './pin.ts';

const itemsMax = 1000;
/** The limit on batches that one node handles at once. */
const runningMax = 8;
/** How often a batch is proposed if other clients change its pins at the same time. */
const attemptsMax = 5;
/**
 * Batches create no pins while both counts are exceeded. The cluster then works on content that
 * nobody has, and every failed copy takes memory on its node and on the leader.
 */
const backlogMax = { underReplicated: 20_000, failed: 15_000 };

const pinItem = z.strictObject({ cid: cidField, ...policy });
const batchBody = z.strictObject({
  /** CIDs, or objects with a CID and its policy. */
  pin: z.array(z.union([cidField, pinItem])).default([]),
  unpin: z.array(cidField).default([]),
});
const batchQuery = z.strictObject({ timeoutMs, confirmMany: z.stringbool().default(false) });

type Body = z.infer<typeof batchBody>;
type Query = z.infer<typeof batchQuery>;

interface Change {
  readonly command: PinCommand;
  /** When the pin ends, if that is now or soon. The mass-unpin guard counts these. */
  readonly endsAtMs: Ms | null;
  /** Set for a removal or an expiry. */
  readonly checked?: { readonly command: SimpleCommand; readonly holds: Holds };
}

interface Item {
  readonly cid: string;
  readonly action: 'pin' | 'unpin';
  readonly change: Change | AgentError;
}

async function pinChange(
  { cid, ...wanted }: z.infer<typeof pinItem>,
  agent: Agent,
): Promise<Change> {
  checkCopies('body', wanted);
  const { atMs, isSoon } = endOf(wanted, agent.clusterWallMs);
  const { name, labels } = wanted;
  const policy = { name, ...(await placementOf(agent, wanted)), labels, expiresAtMs: atMs };
  const put = pinPut(contentCidOf(cid), policy, {}, agent.copiesDefault);
  const command = withGiven(put, cidReferenceOf(cid).spelling);
  return { command, endsAtMs: isSoon ? (atMs ?? null) : null };
}

const unpinChange = (cid: string): Change => ({
  command: { type: 'pin.rm', cid: cidOf(cid), expectedVersion: null },
  endsAtMs: Date.now(),
});

/** A bad item fails alone. Any other error fails the request. */
function itemError(thrown: unknown): AgentError {
  const codes = ['bad-request', 'not-found', 'conflict'];
  if (thrown instanceof AgentError && codes.includes(thrown.code)) return thrown;
  throw thrown;
}

type MakeChange = (cid: string) => Change | Promise<Change>;

async function itemsOf({ pin, unpin }: Body, agent: Agent, query: Query): Promise<Item[]> {
  const seen = new Set<CidText>();
  const items: Item[] = [];
  let how = beforeWrite(query.timeoutMs);
  async function add(given: string, action: Item['action'], make: MakeChange) {
    try {
      const change = await make(await resolveToCid(agent, given, how));
      // This node has now applied every earlier write.
      if (isNameReference(given)) how = localRead;
      const { cid } = change.command;
      if (seen.has(cid)) throw new AgentError('bad-request', `${cid} is in this batch already`);
      seen.add(cid);
      items.push({ cid, action, change });
    } catch (thrown) {
      items.push({ cid: given, action, change: itemError(thrown) });
    }
  }
  for (const one of pin.map((each) => (typeof each === 'string' ? { cid: each } : each)))
    await add(one.cid, 'pin', (cid) => pinChange({ ...one, cid }, agent));
  for (const cid of unpin) await add(cid, 'unpin', unpinChange);
  return items;
}

const endsPin = ({ command }: Change): boolean =>
  command.type === 'pin.rm' || command.expiresAtMs !== null;

/**
 * Fails the removals of pins that do not exist, spares the pins of names, and marks the other
 * removals for the guard.
 */
async function withRemovalsChecked(items: Item[], agent: Agent, query: Query): Promise<Item[]> {
  const cids = items.flatMap(({ cid, change }) =>
    change instanceof AgentError || !endsPin(change) ? [] : [cid],
  );
  if (cids.length === 0) return items;
  const found = await agent.query('holds.get', { cids }, beforeWrite(query.timeoutMs));
  const ofPins = usersPinsIn((await agent.query('stats', {}, localRead)).value);
  const holdsByCid = new Map(found.value.map((holds) => [holds.cid, holds]));
  return items.map((item) => {
    const { cid, action, change } = item;
    const holds = holdsByCid.get(cid);
    if (change instanceof AgentError || holds === undefined) return item;
    const { pin } = holds;
    if (pin === null && action === 'unpin')
      return { ...item, change: new AgentError('not-found', `no pin ${cid}`) };
    const endsSooner =
      pin !== null && (pin.expiresAtMs ?? Infinity) > (change.endsAtMs ?? Infinity);
    const counted = endsSooner && !query.confirmMany ? { ofPins } : {};
    try {
      const command = sparingNames({ ...change.command, ...counted }, holds);
      return { ...item, change: { ...change, checked: { command, holds } } };
    } catch (thrown) {
      return { ...item, change: itemError(thrown) };
    }
  });
}

/** Throws `overloaded` if the batch would add to a backlog of pins that cannot be fetched. */
async function checkBacklog(items: readonly Item[], agent: Agent, query: Query): Promise<void> {
  const cids = items.flatMap(({ cid, action, change }) =>
    action === 'pin' && !(change instanceof AgentError) ? [cid] : [],
  );
  if (cids.length === 0) return;
  const { underReplicated = 0, failed = 0 } = agent.replication() ?? {};
  if (underReplicated <= backlogMax.underReplicated || failed <= backlogMax.failed) return;
  const how = { consistency: 'local', timeoutMs: query.timeoutMs } as const;
  if (!(await agent.query('pins.getMany', { cids }, how)).value.pins.includes(null)) return;
  throw new AgentError(
    'overloaded',
    `${underReplicated} pins lack copies and ${failed} copies cannot be fetched; make their ` +
      'content available or remove those pins (`pin ls --state under-replicated`), then try again',
  );
}

const answerOf = (items: readonly Item[], index: number | null): Sent<'PinBatchResult'> => ({
  index,
  results: items.map(({ cid, action, change }) => {
    if (change instanceof AgentError)
      return { cid, action, ok: false, code: change.code, detail: change.message };
    const kept = change.checked && keptFor(change.checked.holds);
    const version = action === 'pin' && index !== null && { version: index };
    return { cid, action, ok: true, ...version, ...kept };
  }),
});

async function commit(agent: Agent, body: Body, query: Query, { request }: Exchange) {
  const asked = await itemsOf(body, agent, query);
  await checkBacklog(asked, agent, query);
  for (let attempt = 1; ; attempt++) {
    const items = await withRemovalsChecked(asked, agent, query);
    const commands = items.flatMap(({ change }) =>
      change instanceof AgentError ? [] : [change.checked?.command ?? change.command],
    );
    if (commands.length === 0) return answerOf(items, null);
    const batch = { type: 'batch', commands } as const;
    const result = await proposeFor(agent, request, batch, query.timeoutMs, body, attempt);
    if (!isOutdated(result) || attempt === attemptsMax)
      return answerOf(items, appliedOf(result).index);
  }
}

export function createPinBatchRoutes(agent: Agent): Route[] {
  let running = 0;
  return [
    route({
      operationId: 'batchPins',
      method: 'POST',
      url: '/v1/pins/batch',
      summary: `Pins and unpins up to ${itemsMax} CIDs, with a result for each`,
      access: 'write',
      query: batchQuery,
      body: batchBody,
      headers: { 'Idempotency-Key': 'A repeat with the same key changes nothing, on any node' },
      answers: {
        200: {
          description: 'The results of `pin`, then those of `unpin`',
          schema: 'PinBatchResult',
        },
        409: { description: '`needs-confirmation`: too many removals; nothing was changed' },
        413: { description: 'Too many CIDs or bytes; nothing was changed' },
        503: { description: '`overloaded`: too many pins cannot be fetched; nothing was changed' },
      },
      handle: async ({ query, body }, exchange) => {
        const count = body.pin.length + body.unpin.length;
        if (count > itemsMax)
          throw new AgentError('too-large', `the batch has ${count} CIDs; at most ${itemsMax} fit`);
        if (running >= runningMax)
          throw new AgentError(
            'overloaded',
            `${runningMax} batches are running already; try later`,
          );
        running += 1;
        try {
          return await commit(agent, body, query, exchange);
        } finally {
          running -= 1;
        }
      },
    }),
  ];
}
