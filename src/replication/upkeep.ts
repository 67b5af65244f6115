/**
 * Sends an operator's requests to the nodes' stores, and serves them
 * (base/wire/replication/upkeep-message.ts).
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import {
  type UpkeepAnswer,
  type UpkeepAnswers,
  type UpkeepRequest,
  upkeepAnswerSchemas,
  upkeepRequestSchema,
} from '#base/wire/replication/upkeep-message.ts';
import { startingError } from '#cluster/membership/peer-service.ts';
import type { ContentEngine } from '#content/api.ts';
import { oldVersionBytes } from '#content/version-bytes.ts';
import type { ReplicationDeps } from './deps.ts';
import type { HolderDriver } from './drivers/holder-driver.ts';
import { rehashMsMax } from './leader/api.ts';

/** The work goes on after a timeout, and a repeated request joins it. */
const timeoutsMs: Readonly<Record<UpkeepRequest['type'], Ms>> = {
  verify: rehashMsMax,
  collect: rehashMsMax,
  usage: 2000,
  scrub: 5000,
  retry: 5000,
  'old-versions': 2000,
  'lost-paths': 25_000,
};

export interface Upkeep {
  serve(): void;
  ask<Request extends UpkeepRequest>(
    to: PeerId,
    request: Request,
  ): Promise<UpkeepAnswers[Request['type']]>;
}

export interface UpkeepParts {
  readonly engine: Pick<
    ContentEngine,
    'usage' | 'retry' | 'reclaim' | 'distinctBytes' | 'lostPaths'
  >;
  readonly holder: Pick<HolderDriver, 'request'>;
}

export function createContentUpkeep(
  { self, mesh, peers, directory }: ReplicationDeps['node'],
  { engine, holder }: UpkeepParts,
): Upkeep {
  async function carryOut(request: UpkeepRequest): Promise<UpkeepAnswer> {
    switch (request.type) {
      case 'usage':
        return engine.usage();
      case 'verify':
        return holder.request('verify', request);
      case 'scrub':
        return holder.request('scrub', request);
      case 'retry':
        return { copies: await engine.retry(request.cid) };
      case 'old-versions':
        return oldVersionBytes(engine, request.cids);
      case 'lost-paths':
        return engine.lostPaths(request.cid, request.withinMs);
      case 'collect': {
        const collected = await holder.request('collect', null);
        // With the blocks in kubo, its figures replace those of the table.
        return { ...collected, ...(await engine.reclaim(request.inUsersKubo)) };
      }
    }
  }

  const execute = (request: UpkeepRequest): Promise<UpkeepAnswer> =>
    within(timeoutsMs[request.type], `the request ${request.type}`, carryOut(request));

  async function answer(from: PeerId, body: Uint8Array): Promise<Uint8Array> {
    const request = decodeNodeMessage('upkeep', upkeepRequestSchema, body);
    const role = directory.infoOf(from).certificate?.role ?? 'leecher';
    const reads =
      request.type === 'usage' ||
      request.type === 'old-versions' ||
      (request.type === 'scrub' && !request.begins);
    if (role === 'leecher' && !reads)
      throw new AgentError('forbidden', "a leecher can't act on another node's store");
    if (request.type === 'collect' && request.inUsersKubo && role !== 'master')
      throw new AgentError(
        'forbidden',
        "only a master can collect the kubo of another node's user",
      );
    return encodeNodeMessage(await execute(request));
  }

  async function ask(to: PeerId, request: UpkeepRequest): Promise<UpkeepAnswer> {
    if (to === self) return execute(request);
    const how = { timeoutMs: timeoutsMs[request.type] };
    const body = await mesh
      .request(to, 'upkeep', encodeNodeMessage(request), how)
      .catch((thrown: unknown) => {
        throw asAgentError(thrown).code === 'not-built'
          ? startingError(directory.nameOf(to))
          : thrown;
      });
    return decodeNodeMessage<UpkeepAnswer>(
      'upkeep answer',
      upkeepAnswerSchemas[request.type],
      body,
    );
  }

  return {
    serve: () => peers.serve('upkeep', 'member', answer),
    ask: ask as Upkeep['ask'],
  };
}
