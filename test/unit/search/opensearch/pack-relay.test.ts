import { expect, test } from 'vitest';
import type { CallOptions, Calls } from '#base/system/caller.ts';
import {
  createPackRelay,
  type RelayFunctions,
  supplyingPacks,
} from '#search/opensearch/pack-relay.ts';

test('the agent supplies packs or the cause of a failure, for one call after another', async () => {
  const relay = createPackRelay();
  const callWith = async (how: CallOptions, name: keyof RelayFunctions, ...args: never[]) =>
    Reflect.apply(relay.functions[name], how, args);
  const read = async (cid: string) =>
    cid === 'lost' ? Promise.reject(new Error('no node has it')) : Buffer.from(cid);
  const { signal } = new AbortController();
  const fetch = (cid: string) =>
    supplyingPacks({ callWith } as Calls<RelayFunctions>, read, relay.read(cid, signal));
  expect(String(await fetch('a'))).toBe('a');
  await expect(fetch('lost')).rejects.toThrow('no node has it');
  expect(String(await fetch('b'))).toBe('b');
});
