/** Who is gone and asks to be let in. */
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type { ConfigurationChange } from '#cluster/consensus/api.ts';
import { createRoster } from './roster.ts';
import { masters } from './scenarios/setup.ts';
import { createStage, stageTiming } from './staged-world.ts';

const [departs, comesBack] = [1, 5];
const [asIfNothingHadBeen, anew] = [true, false];

test('nobody asks to be let in anew while the answer to its plain request is open', () => {
  const world = createStage({
    seed: 1,
    timing: stageTiming,
    cast: masters(4),
  });
  const asked: { change: ConfigurationChange; done: (applied: boolean) => void }[] = [];
  const kinds: number[] = [];
  const luck: boolean[] = [];
  const roster = createRoster({
    world,
    spare: [],
    prng: { ...createPrng(1), int: () => kinds.shift() ?? 0, chance: () => luck.shift() ?? false },
    operator: {
      change: (change, _, done) => void asked.push({ change, done }),
      transfer: () => undefined,
      busy: () => 0,
    },
  });
  const happens = (kind: number, ...chances: boolean[]): void => {
    kinds.push(kind);
    luck.splice(0, luck.length, ...chances);
    roster.change();
  };
  for (const { number } of world.nodes) roster.admit(number, () => undefined);
  for (const { done } of asked.splice(0)) done(true);
  happens(departs);
  asked.shift()?.done(true);

  happens(comesBack, asIfNothingHadBeen);
  happens(comesBack, anew);
  expect(asked).toMatchObject([{ change: { type: 'admit' } }]);
  asked.shift()?.done(false);
  happens(comesBack, anew);
  expect(asked).toMatchObject([{ change: { type: 'admit', anew: true } }]);
  world.close();
});
