/** A run of several packs that ends at each of its writes in turn. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Target } from '#files/backup/targets/api.ts';
import { fakeCluster, textsOf, treeOf } from './fake-cluster.ts';

test.each(['is lost', 'lands'])(
  'a run ends at each write, which %s, and the next finishes',
  async (how) => {
    const fake = await fakeCluster();
    const first = treeOf(fake, 0);
    fake.pin(first);
    await fake.backUp();
    const second = fake.node(first, treeOf(fake, 100));
    fake.pin(second);
    const saved = join(fake.scratch, 'saved');
    cpSync(fake.folder, saved, { recursive: true });
    const resent: number[] = [];
    for (let last = 1, isOver = false; !isOver; last++) {
      rmSync(fake.folder, { recursive: true });
      cpSync(saved, fake.folder, { recursive: true });
      let writes = 0;
      let hasList = false;
      const put: Target['put'] = async (path, open) => {
        const number = ++writes;
        if (number < last || (number === last && how === 'lands')) {
          await fake.target.put(path, open);
          hasList ||= path.endsWith('.list.age');
        }
        isOver ||= path.includes('/snapshots/') && path.endsWith('.json.age');
        if (number >= last) throw new Error('killed');
      };
      await expect(fake.backUp({ to: { ...fake.target, put } })).rejects.toThrow('killed');
      const whole = hasList ? textsOf(first, second) : textsOf(first);
      expect((await fake.restore()).roots).toEqual(whole);
      resent.push((await fake.backUp()).sentBlocks);
      expect((await fake.restore()).roots).toEqual(textsOf(first, second));
    }
    // Two packs and their spares with the indexes, and the four files of the snapshot.
    expect([resent.length, resent[0], resent.at(-1)]).toEqual([12, 10, 0]);
  },
);
