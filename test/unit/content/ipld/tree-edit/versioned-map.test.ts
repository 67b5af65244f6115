import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { VersionedMap } from '#content/ipld/tree-edit/versioned-map.ts';

test('a change of any version leaves all others as they were', () => {
  const prng = createPrng(1);
  let last = { map: new VersionedMap(), model: new Map() };
  const versions = [last];
  for (let step = 0; step < 300; step++) {
    const { map, model } = prng.chance(0.8) ? last : prng.pick(versions);
    const key = `${prng.int(12)}`;
    const value = prng.chance(0.2) ? null : { step };
    last = { map: map.with(key, value), model: new Map(model).set(key, value) };
    versions.push(last);
  }
  for (const { map, model } of versions) expect([...map]).toEqual([...model]);
});
