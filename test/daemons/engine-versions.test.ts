/** A version that shares blocks with a pin in a real kubo. Judged by what kubo keeps. */
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { createFaultProxy } from './fault-proxy.ts';
import { linkTo, openLab, pinName } from './kubo-engines.ts';
import { kuboEngines } from './kubo-store.ts';

test.each(kuboEngines)('the engine %s pins it with `pin update`', async (name) => {
  const lab = await openLab();
  onTestFinished(lab.close);
  const kubo = await lab.kubo('a');
  const proxy = await createFaultProxy(kubo.url);
  onTestFinished(proxy.close);
  const engine = await lab.engine('a', name, linkTo(proxy.url));
  const same = randomBytes(700_000).toString('hex');

  async function addVersion(text: string): Promise<string> {
    const entries = Object.entries({ 'site/old/same': same, 'site/changed': text }).map(
      ([path, content]) => ({ path, content: Readable.from([Buffer.from(content)]) }),
    );
    const { cid } = await engine.add(Readable.from(entries), () => undefined);
    engine.unclaimAdded([cid]);
    return cid;
  }
  const asked = (path: string) => proxy.passed.filter((call) => call.path.includes(path)).length;

  const first = await addVersion('one');
  const second = await addVersion('two');
  expect([asked('/pin/add'), asked('/pin/update')]).toEqual([1, 1]);
  const pins = () => kubo.ipfs('pin', 'ls', '--type=recursive', '--names');
  expect((await pins()).split(pinName)).toHaveLength(3);

  await engine.unpin(first);
  await expect.poll(async () => (await pins()).split(pinName), { timeout: 30_000 }).toHaveLength(2);
  await kubo.ipfs('repo', 'gc');
  expect(await kubo.ipfs('cat', '--offline', `${second}/old/same`)).toBe(same);
  expect(await kubo.ipfs('cat', '--offline', `${second}/changed`)).toBe('two');
});
