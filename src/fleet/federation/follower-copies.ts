/**
 * Finds the copies that ipfs-cluster followers hold. A follower keeps every pin that is not
 * restricted to services, whatever the leader's plan says, so these copies are shown but never
 * counted. Only linked members are asked, and one that does not answer is left out.
 */

import { z } from 'zod';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { cid as cidSchema } from '#base/wire/fields.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Node } from '#cluster/node/node.ts';
import { ownState } from '#daemons/cluster/rest.ts';
import { type DaemonClient, readAnswer, withClient } from '#daemons/daemon-client.ts';
import { repoStat } from '#daemons/kubo/kubo-rpc.ts';
import type { Daemons } from '#daemons/local-daemons.ts';

const askMsMax: Ms = 1000;
const roundMs: Ms = 5000;
/** The pause between rounds grows with the cluster, so that the total rate does not. */
const perMemberMs: Ms = 500;
const askedMax = 32;
/** The request is a CID, or `*` for the totals. The answer is JSON. */
const request = 'follower-copies';
const totalsSchema = z.object({
  pins: z.int().min(0),
  bytes: z.number().min(0),
  missing: z.int().min(0).optional(),
});
const stateSchema = z.object({ state: z.string().max(64) });

export type FollowerCopy = NonNullable<Answer<'Pin'>['followerCopies']>[number];

export interface FollowerCopiesDeps {
  readonly node: () => Pick<Node, 'self' | 'mesh' | 'peers' | 'directory'> | null;
  readonly daemons: () => Daemons;
  readonly record: () => FederationRecord | null;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createFollowerCopies(deps: FollowerCopiesDeps) {
  let totals: Answer<'Federation'>['followers'] = [];
  let dueMs = 0;

  function call<T>(type: string, work: (client: DaemonClient, signal: AbortSignal) => Promise<T>) {
    const endpoint = deps.daemons().one(type).endpoint();
    if (endpoint === null) throw new AgentError('unavailable', `${type} is not running`);
    return withClient(endpoint, (client) =>
      withDeadline(askMsMax, type, (signal) => work(client, signal)),
    );
  }

  async function answer(asked: string): Promise<string> {
    const type = 'ipfs_cluster_follow';
    if (asked !== '*') {
      const cid = cidSchema.parse(asked);
      return JSON.stringify({ state: await call(type, (to, signal) => ownState(to, cid, signal)) });
    }
    const facts = deps.daemons().one(type).view().finding?.facts;
    return JSON.stringify({
      pins: facts?.pinset_pinned ?? 0,
      bytes: (await call('ipfs', repoStat)).RepoSize,
      missing: facts?.pinset_missing || undefined,
    });
  }

  async function askAll<T>(schema: z.ZodType<T>, asked: string): Promise<(T & { node: string })[]> {
    const node = deps.node();
    const followers = deps.record()?.peers.filter(({ kind }) => kind === 'ipfs_cluster_follow');
    if (node === null || followers === undefined || followers.length === 0) return [];
    const { self, mesh, directory } = node;
    const linked = new Set(mesh.links().flatMap((link) => (link.connected ? link.peerId : [])));
    const ask = async ({ node: peer }: { readonly node: string }) => {
      const how = { timeoutMs: askMsMax };
      const text =
        peer === self
          ? await answer(asked)
          : Buffer.from(await mesh.request(peer, request, Buffer.from(asked), how)).toString();
      return { node: directory.nameOf(peer), ...readAnswer(schema, text, request) };
    };
    const reachable = followers.filter((one) => one.node === self || linked.has(one.node));
    const answers = await Promise.allSettled(reachable.slice(0, askedMax).map(ask));
    return answers
      .flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
      .sort((a, b) => a.node.localeCompare(b.node));
  }

  const rounds = createReconcileLoop({
    name: 'count-follower-copies',
    periodMs: roundMs,
    apartMs: roundMs,
    run: async () => {
      if (performance.now() < dueMs) return;
      const members = deps.node()?.directory.configuration().members.length ?? 0;
      dueMs = performance.now() + members * perMemberMs;
      totals = await askAll(totalsSchema, '*');
    },
    onFailure: (error) => deps.onFailure("the followers' copies were not counted", error),
  });

  return {
    start: (): void => {
      deps
        .node()
        ?.peers.serve(request, 'member', async (_from, body) =>
          Buffer.from(await answer(Buffer.from(body).toString())),
        );
      rounds.start();
    },
    stop: rounds.stop,
    /** As of the last round. */
    totals: () => totals,
    of: async (pin: { readonly cid: CidText; readonly bytes: number | null }) =>
      (await askAll(stateSchema, pin.cid))
        .filter(({ state }) => state !== 'unpinned' && state !== 'remote')
        .map((one): FollowerCopy => ({ ...one, bytes: one.state === 'pinned' ? pin.bytes : null })),
  };
}
