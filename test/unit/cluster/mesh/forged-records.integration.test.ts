/** Two real hosts on loopback, of which one pushes records that the other rejects. */
import { generateKeyPair } from '@libp2p/crypto/keys';
import { TopicValidatorResult } from '@libp2p/gossipsub';
import { expect, onTestFinished, test } from 'vitest';
import { topicPrefix } from '#base/wire/cluster/gossip.ts';
import { onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import { createHost, type Host } from '#cluster/mesh/host.ts';

const topic = `${topicPrefix}health`;
const keys = onlyNetworkKey('07'.repeat(32));

async function start(): Promise<Host> {
  const host = await createHost({
    privateKey: await generateKeyPair('Ed25519'),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    announce: [],
    networkKeys: () => keys,
  });
  await host.start();
  onTestFinished(() => host.stop());
  host.services.pubsub.subscribe(topic);
  return host;
}

test('rejected records lower the score of their peer, and stale ones do not', async () => {
  const [sender, receiver] = [await start(), await start()];
  const { pubsub } = receiver.services;
  const verdicts = [TopicValidatorResult.Ignore, TopicValidatorResult.Reject];
  let judged = 0;
  pubsub.topicValidators.set(topic, () => verdicts[judged++] ?? TopicValidatorResult.Ignore);
  await sender.dial(receiver.getMultiaddrs());
  const deadline = { timeout: 20_000 };
  await expect.poll(() => sender.services.pubsub.getSubscribers(topic), deadline).toHaveLength(1);
  const score = (): number =>
    (pubsub as unknown as { getScore(peer: string): number }).getScore(String(sender.peerId));
  await sender.services.pubsub.publish(topic, Uint8Array.of(1));
  await expect.poll(() => judged, deadline).toBe(1);
  expect(score()).toBe(0);
  await sender.services.pubsub.publish(topic, Uint8Array.of(2));
  await expect.poll(score, deadline).toBeLessThan(0);
});

test('a message with many records does not end the gossip with its sender', async () => {
  const [sender, receiver] = [await start(), await start()];
  const sizes: number[] = [];
  receiver.services.pubsub.addEventListener('message', ({ detail }) => {
    sizes.push(detail.data.length);
  });
  await sender.dial(receiver.getMultiaddrs());
  const { pubsub } = sender.services;
  const deadline = { timeout: 20_000 };
  await expect.poll(() => pubsub.getSubscribers(topic), deadline).toHaveLength(1);
  await pubsub.publish(topic, new Uint8Array(200_000));
  await pubsub.publish(topic, Uint8Array.of(1));
  await expect.poll(() => sizes.toSorted(), deadline).toEqual([1, 200_000]);
});
