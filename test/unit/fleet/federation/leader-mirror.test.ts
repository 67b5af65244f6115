/** What a member that does not lead learns from the leader's mirror. */
import { expect, onTestFinished, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Node } from '#cluster/node/node.ts';
import { createLeaderMirror } from '#fleet/federation/leader-mirror.ts';
import type { MirrorState } from '#fleet/federation/mirror.ts';

const idle = { code: null, detail: null, pins: 0, queued: 0 };
const kind = 'ipfs_cluster_service' as const;
const record = { secret: 's', peers: [{ node: 'a', kind, peerId: 'p', addresses: [] }] };

function fleet() {
  const served = new Map<string, () => Promise<Uint8Array>>();
  return (self: string, state: MirrorState, failure: string | null = null, isShared = true) => {
    const node = {
      self,
      leadership: { view: () => ({ leader: 'a' }) },
      directory: { configuration: () => ({ members: [] }) },
      peers: {
        serve: (name: string, _need: string, answer: () => Promise<Uint8Array>) =>
          served.set(`${self} ${name}`, answer),
      },
      mesh: {
        request: async (to: string, name: string) => {
          const answer = served.get(`${to} ${name}`);
          if (answer === undefined) throw new AgentError('not-built', 'no such request');
          return answer();
        },
      },
    };
    const member = createLeaderMirror({
      node: () => node as unknown as Node,
      record: () => record,
      mirror: { state: () => state, catchUp: async () => failure },
      isShared,
      onFailure: (text) => expect.unreachable(text),
    });
    member.start();
    onTestFinished(member.stop);
    return member;
  };
}

const following: MirrorState = { ...idle, state: 'following' };

test("a member shows the leader's backlog in both directions", async () => {
  const start = fleet();
  const backlog = { pins: 900, queued: 597, incoming: 244, removalsHeld: 1 };
  start('a', { ...idle, state: 'mirroring', ...backlog });
  await expect.poll(start('b', following).state).toEqual({ ...following, ...backlog });
});

test.each([null, 'the cluster is paused'])(
  "a catch-up has the leader's result: %s",
  async (why) => {
    const start = fleet();
    const leader = start('a', { ...idle, state: 'mirroring' }, why);
    expect([await leader.catchUp(), await start('b', following).catchUp()]).toEqual([why, why]);
  },
);
