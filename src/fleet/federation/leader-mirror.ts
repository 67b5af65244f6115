/**
 * Gives every member access to the leader's mirror: its backlog for the status, and the intake of
 * ipfs-cluster's latest pins before a backup. The requests have no body, and the answers are JSON.
 */
import { z } from 'zod';
import type { Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Node } from '#cluster/node/node.ts';
import { readAnswer } from '#daemons/daemon-client.ts';
import { catchUpMsMax } from './catch-ups.ts';
import type { Mirror, MirrorState } from './mirror.ts';

const askMsMax: Ms = 3000;
const roundMs: Ms = 5000;
/** Beyond this many members the rounds get rarer, so that the leader's load does not grow. */
const membersPerRound = 10;
const textCharactersMax = 512;

const count = z.int().min(0);
const text = z.string().max(textCharactersMax).nullable();
const backlogSchema = z.object({
  detail: text,
  pins: count,
  queued: count,
  incoming: count.exactOptional(),
  removalsHeld: count.exactOptional(),
  listedAgoMs: count.exactOptional(),
});
const catchUpSchema = z.object({ failure: text });

export interface LeaderMirrorDeps {
  readonly node: () => Pick<Node, 'self' | 'mesh' | 'peers' | 'leadership' | 'directory'> | null;
  readonly record: () => FederationRecord | null;
  readonly mirror: Pick<Mirror, 'state' | 'catchUp'>;
  /** Whether this node has the engine ipfs-cluster. */
  readonly isShared: boolean;
  readonly onFailure: (text: string, error: unknown) => void;
}

const shortened = (reason: string | null): string | null =>
  reason?.slice(0, textCharactersMax) ?? null;

export function createLeaderMirror(deps: LeaderMirrorDeps) {
  const { mirror } = deps;
  let backlog: z.infer<typeof backlogSchema> | null = null;
  const leaderNow = (): PeerId | null => deps.node()?.leadership.view().leader ?? null;
  const hasServices = (): boolean =>
    deps.record()?.peers.some(({ kind }) => kind === 'ipfs_cluster_service') ?? false;

  async function ask<T>(leader: PeerId, request: string, schema: z.ZodType<T>, timeoutMs: Ms) {
    const answer = await deps.node()?.mesh.request(leader, request, Buffer.of(), { timeoutMs });
    return readAnswer(schema, Buffer.from(answer ?? []).toString(), request);
  }

  function serve(request: string, answer: () => Promise<object>): void {
    deps.node()?.peers.serve(request, 'member', async () => {
      return Buffer.from(JSON.stringify(await answer()));
    });
  }

  async function catchUp(): Promise<string | null> {
    const leader = leaderNow();
    if (!hasServices()) return null;
    if (leader === null) return deps.isShared ? 'there is no leader' : null;
    if (leader === deps.node()?.self) return shortened(await mirror.catchUp());
    try {
      return (await ask(leader, 'mirror-catch-up', catchUpSchema, catchUpMsMax + askMsMax)).failure;
    } catch (thrown) {
      // Without the leader's answer, only the own engine tells whether there is one pinset.
      if (!deps.isShared) return null;
      return shortened(asAgentError(thrown).message);
    }
  }

  const rounds = createReconcileLoop({
    name: 'read-mirror-backlog',
    periodMs: roundMs,
    stretch: () => {
      const members = deps.node()?.directory.configuration().members.length ?? 0;
      return Math.max(1, members / membersPerRound);
    },
    run: async () => {
      const leader = leaderNow();
      const isAsked = leader !== null && leader !== deps.node()?.self && hasServices();
      // A leader that does not answer has its own lines in the status.
      backlog = isAsked
        ? await ask(leader, 'mirror-backlog', backlogSchema, askMsMax).catch(() => null)
        : null;
    },
    onFailure: (error) => deps.onFailure("the leader's mirror was not asked", error),
  });

  return {
    start: (): void => {
      serve('mirror-catch-up', async () => ({ failure: shortened(await mirror.catchUp()) }));
      serve('mirror-backlog', async () => {
        const state = mirror.state();
        return { ...state, detail: shortened(state.detail) };
      });
      if (deps.isShared) rounds.start();
    },
    stop: rounds.stop,
    catchUp,
    /** This node's state. If another node leads, it has that leader's figures of the last round. */
    state: (): MirrorState => {
      const own = mirror.state();
      return own.state === 'following' ? { ...own, ...backlog } : own;
    },
  };
}
