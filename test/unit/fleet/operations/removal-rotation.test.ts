/** When the leader rotates and retires by itself. daemons/shut-out.test.ts has real daemons. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import {
  createRemovalRotation,
  type RemovalRotationDeps,
} from '#fleet/operations/removal-rotation.ts';

const usual = {
  /** The key that this node has taken, and the newest in the log. */
  taken: 'old',
  sending: 'old',
  next: null as string | null,
  by: 'removal',
  due: ['w1', 'w2'],
  kept: [] as string[],
  obstacle: null as string | null,
  isSupported: true,
  hasOlderKeys: false,
  follows: true,
};

async function actsOf(changes: Partial<typeof usual>): Promise<string[]> {
  const facts = { ...usual, ...changes };
  const { taken: key, sending, next, by, due, obstacle, follows } = facts;
  const acts: string[] = [];
  let nowMs = 0;
  const query = async (name: string, args: { key?: string }) => {
    if (name !== 'index.get') return { keys: [], tokens: [] };
    return facts.kept.some((peer) => args.key?.endsWith(peer)) ? {} : null;
  };
  const { round } = createRemovalRotation({
    keys: {
      show: async () => ({
        sending,
        next,
        keys: [{ fingerprint: sending, by }],
        members: [{ follows }],
      }),
      rotate: async () => acts.push(`rotate at ${nowMs}`),
      retire: async () => acts.push(`retire at ${nowMs}`),
    },
    exposure: () => ({ key, due, obstacle }),
    hasOlderKeys: () => facts.hasOlderKeys && acts.length === 0,
    isSupported: async () => facts.isSupported,
    isPaused: () => false,
    mayDecide: () => true,
    query,
    catchUp: async () => undefined,
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    onFailure: (text: string) => acts.push(text),
  } as unknown as RemovalRotationDeps);
  for (; nowMs <= 5000; nowMs += 1000) {
    round();
    await turn();
  }
  return acts;
}

const rotated = { due: [], hasOlderKeys: true };

test.each<[string, Partial<typeof usual>, string[]]>([
  ['two removals', {}, ['rotate at 5000']],
  ['one of them with --keep-key', { kept: ['w1'] }, ['rotate at 5000']],
  ['both with --keep-key', { kept: ['w1', 'w2'] }, []],
  ['an obstacle', { obstacle: 'external daemons' }, []],
  ['a member of 0.7', { isSupported: false }, []],
  ['a rotation under way', { next: 'new' }, []],
  ['a key that this node has not taken yet', { sending: 'new' }, []],
  ['a finished rotation', rotated, ['retire at 0']],
  ['a member without the new key', { ...rotated, follows: false }, []],
  ["an operator's rotation", { ...rotated, by: 'ann' }, []],
])('%s', async (_, changes, acts) => {
  expect(await actsOf(changes)).toEqual(acts);
});
