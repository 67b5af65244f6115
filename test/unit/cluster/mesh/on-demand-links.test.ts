import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createOnDemandLinks } from '#cluster/mesh/mesh.ts';
import { type Cluster, createCluster, peerOf, until } from './cluster.ts';

describe('dialling on demand', () => {
  test('one dial at a time, and none soon after a failure', async () => {
    let nowMs = 0;
    let isLinked = false;
    const dials: (() => void)[] = [];
    const onDemand = createOnDemandLinks({
      monoMs: () => nowMs,
      connected: () => isLinked,
      dial: () => new Promise<void>((resolve) => dials.push(resolve)),
    });
    const both = [onDemand.to('a', 60_000), onDemand.to('a', 60_000)];
    expect(dials).toHaveLength(1);
    dials[0]?.();
    await Promise.all(both);
    await onDemand.to('a', 60_000);
    expect(dials).toHaveLength(1);
    nowMs = 1000;
    const again = onDemand.to('a', 60_000);
    expect(dials).toHaveLength(2);
    isLinked = true;
    dials[1]?.();
    await again;
    await onDemand.to('a', 60_000);
    expect(dials).toHaveLength(2);
  });

  test('a caller waits no longer than its own timeout', async () => {
    const onDemand = createOnDemandLinks({
      monoMs: () => 0,
      connected: () => false,
      dial: () => new Promise(() => undefined),
    });
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const resolved = vi.fn();
    void onDemand.to('a', 5).then(resolved);
    await vi.advanceTimersByTimeAsync(4);
    expect(resolved).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(1);
    expect(resolved).toHaveBeenCalledOnce();
  });
});

describe('on real meshes', () => {
  let cluster: Cluster;
  beforeEach(() => {
    cluster = createCluster();
  });
  afterEach(() => cluster.stop());

  test('a member without a link is dialled for a request, unless `linkedOnly` is set', async () => {
    const [voter, other] = await Promise.all([cluster.node(), cluster.node()]);
    voter.mesh.setPeers([peerOf(voter), peerOf(other, false)]);
    const ask = (linkedOnly: boolean) =>
      voter.mesh.request(other.mesh.peerId, 'echo', new Uint8Array([7]), {
        timeoutMs: 20_000,
        linkedOnly,
      });
    await expect(ask(true)).rejects.toMatchObject({ code: 'unavailable' });
    expect([...(await ask(false))]).toEqual([7]);
  });

  test('a frame to a voter that this node keeps no link to brings the link about', async () => {
    const nodes = await Promise.all(Array.from({ length: 8 }, () => cluster.node()));
    const [self, ...others] = nodes;
    if (self === undefined) throw new Error('no node');
    self.mesh.setPeers([peerOf(self, false), ...others.map((node) => peerOf(node))]);
    await until(() => self.mesh.links().filter(({ connected }) => connected).length >= 2);
    const away = self.mesh.links().find(({ wanted }) => !wanted);
    if (away === undefined) throw new Error('it is linked to everybody');
    expect(self.mesh.send(away.peerId, new Uint8Array([1]))).toBe(false);
    await until(() => self.mesh.send(away.peerId, new Uint8Array([2])));
  });
});
