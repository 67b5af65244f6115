/**
 * Draws edits, removals, backups, wrong clocks, damage, full disks, prunes, forced epochs and old
 * images of the data folder. After each step, every form of restore gives the model's files or names
 * exactly the lost ones, as `verify` has predicted.
 * `BELLWETHER_SEED` and `BELLWETHER_ROUNDS` choose the first seed and the number of seeds.
 */
import { cpSync, globSync, renameSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { createPrng } from '#base/prng.ts';
import type { ShownShortfall } from '#cli/backup/shortfall-text.ts';
import { filesBelow } from '../../../e2e/shared/backup-target.ts';
import { bytesIn, dayMs, type Files, fakeCluster, onDiskOf } from './fake-cluster.ts';
import { harms, watchPacks } from './harms.ts';
import { type Roots, restoreForms } from './restore-forms.ts';

const firstSeed = Number(process.env.BELLWETHER_SEED ?? 1);
const rounds = Number(process.env.BELLWETHER_ROUNDS ?? 1);
const stepsPerRound = 30;
const names = ['a', 'b', 'c'];
const paths = ['x', 'y', 'in/x', 'in/z', 'in/deep/x'];

async function createModel(seed: number) {
  const fake = await fakeCluster();
  const forms = await restoreForms(fake);
  const packs = watchPacks(fake);
  const prng = createPrng(seed);
  const { pick } = prng;
  /** Every state that a name has had, by its CID, oldest first. */
  const trees = new Map<string, Files>();
  const now: Record<string, string> = {};
  const lastSaved: Record<string, string> = {};
  /** The catalog of each snapshot, in the order of their making. */
  const catalogs = new Map<string, Roots>();
  const harmed = new Set<string>();
  let isHealed = true;
  let isRenewalDue = false;
  let serial = 0;

  const treeOf = (cid = ''): Files => trees.get(cid) ?? {};
  const idsNow = () =>
    globSync(join(fake.folder, 'g*/snapshots/*.{list,json}.age')).map((path) =>
      basename(path).replace(/\..*/, ''),
    );

  async function edit(name = pick(names)): Promise<void> {
    const files = { ...treeOf(now[name]) };
    delete files[pick(paths)];
    for (const path of [pick(paths), pick(paths)]) files[path] = fake.file(++serial);
    const cid = await fake.setName(name, files);
    now[name] = cid;
    trees.set(cid, files);
  }

  async function backUp(how: Parameters<typeof fake.backUp>[0] = {}): Promise<void> {
    await edit();
    const made = await fake.backUp({ isNewGeneration: isRenewalDue, ...how }).catch((thrown) => {
      if (!how.to || thrown.code !== 'disk-full') throw thrown;
    });
    isRenewalDue = made?.space.isRenewalDue ?? false;
    await packs.note();
    const id = idsNow().find((one) => !catalogs.has(one));
    if (id === undefined) return;
    catalogs.set(id, { ...now });
    for (const [name, cid] of Object.entries(now))
      if (how.only?.includes(name) ?? true) lastSaved[name] = cid;
  }

  /** The promise is for one damaged file, so the last damage is healed first. */
  async function damage(): Promise<void> {
    if (!isHealed) await fake.json('backup', 'verify').then(() => backUp());
    const files = filesBelow(fake.folder).filter(
      (path) => !harmed.has(basename(path).slice(0, 32)),
    );
    const path = pick([...files, ...files.filter((one) => one.includes('/packs/'))]);
    harmed.add(basename(path).slice(0, 32));
    pick(Object.values(harms))(join(fake.folder, path), prng.float());
    isHealed = false;
  }

  async function prune(): Promise<void> {
    const savedFiles = Object.values(lastSaved).flatMap((cid) => Object.values(treeOf(cid)));
    const leftOf = (left: Set<string>) => savedFiles.filter((cid) => left.has(cid));
    const before = leftOf(packs.left());
    const { exit, err } = await fake.json(
      'backup',
      'prune',
      '--yes',
      ...pick([[], ['--keep-for', '1h'], ['--keep-for', '1d'], ['--keep-for', '3d']]),
    );
    expect([0, 4], err).toContain(exit);
    expect(leftOf(packs.left())).toEqual(before);
  }

  /** Backs up a history that the cluster then gives up, and the one with which it goes on. */
  async function abandon(epochsAhead: number): Promise<void> {
    const setBack = fake.takeImage();
    const before = { ...now };
    fake.line.epochNumber += epochsAhead;
    for (const name of names) await edit(name);
    await backUp();
    fake.line.epochNumber -= epochsAhead;
    setBack();
    for (const name of names) {
      delete now[name];
      delete lastSaved[name];
    }
    Object.assign(now, before);
    await backUp();
  }

  const steps: Record<string, () => Promise<void>> = {
    whole: () => backUp(),
    limited: () => backUp({ only: [pick(Object.keys(now))] }),
    generation: () =>
      backUp({ isNewGeneration: true, only: pick([null, null, [pick(Object.keys(now))]]) }),
    async removal() {
      const name = pick(Object.keys(now));
      await fake.setName(name, null);
      delete now[name];
      delete lastSaved[name];
      await backUp();
    },
    wrongClock() {
      fake.clock.wallMs += pick([-400, -20, 20, 9000]) * dayMs;
      return backUp();
    },
    fullDisk: () =>
      backUp({
        to: onDiskOf(fake, bytesIn(fake.folder) + prng.float() * 120_000),
        isNewGeneration: pick([false, true]),
      }),
    newEpoch() {
      fake.line.epochNumber += 1;
      return backUp();
    },
    abandonedEpoch: () => abandon(1),
    oldImage: () => abandon(0),
    damage,
    moreDamage: damage,
    prune,
    morePrune: prune,
  };

  /** Its marks are undone, so that the next command has to find the damage by itself. */
  async function unseen<T>(command: () => Promise<T>): Promise<T> {
    cpSync(fake.folder, `${fake.folder}.saved`, { recursive: true });
    const result = await command();
    rmSync(fake.folder, { recursive: true });
    renameSync(`${fake.folder}.saved`, fake.folder);
    return result;
  }

  async function checkName(
    name: string,
    cid: string,
    lack: ShownShortfall | undefined,
  ): Promise<void> {
    const state = lack ? lack.savedCid : cid;
    const order = [...trees.keys()];
    expect(order.indexOf(state ?? '')).toBeGreaterThanOrEqual(order.indexOf(lastSaved[name] ?? ''));
    const only = await unseen(() => forms.only(`@${name}`));
    if (state === null) return expect([only.exit, only.files]).toEqual([1, {}]);
    const left = packs.left();
    const expected = { ...treeOf(state) };
    const lost = Object.keys(expected).filter((path) => !left.has(expected[path] ?? ''));
    expect(lack?.lost.map(({ path }) => path).sort() ?? []).toEqual(lost.sort());
    for (const { path, olderIn } of lack?.lost ?? [])
      if (olderIn === null) delete expected[path];
      else expected[path] = present(treeOf(catalogs.get(olderIn)?.[name])[path], 'an older file');
    expect([only.exit, only.lost, only.files], only.err).toEqual([
      lost.length && 1,
      lack?.lost ?? [],
      expected,
    ]);
    const path = pick(Object.keys(treeOf(state)));
    const one = await unseen(() => forms.only(`@${name}/${path}`));
    // The newest saved version of the file is back if only an unsaved one is lacking.
    const olderIn = lack?.lost.find((each) => each.path === path)?.olderIn ?? '';
    const olderAt = order.indexOf(catalogs.get(olderIn)?.[name] ?? '');
    const isSavedBack = olderAt >= Math.max(0, order.indexOf(lastSaved[name] ?? ''));
    if (isSavedBack) expect(one.skipped).not.toEqual([]);
    expect([one.exit, one.files], one.err).toEqual([
      Number(lost.includes(path) && !isSavedBack),
      { [path]: expected[path] },
    ]);
  }

  async function checkExact(id: string): Promise<void> {
    const [name, cid] = pick(Object.entries(present(catalogs.get(id), 'a catalog')));
    const { exit, files, lost } = await unseen(() => forms.only(`@${name}`, '--snapshot', id));
    if (!packs.left().has(cid)) return expect([exit, files]).toEqual([1, {}]);
    const isNamed = (path: string) =>
      lost.some((one: { path: string }) => `${path}/`.startsWith(`${one.path}/`));
    expect(files).toEqual(
      Object.fromEntries(Object.entries(treeOf(cid)).filter(([path]) => !isNamed(path))),
    );
    expect(exit).toBe(lost.length && 1);
  }

  async function check(): Promise<void> {
    const [snapshot, roots] = present([...catalogs].at(-1), 'a snapshot');
    const lacking: ShownShortfall[] = (await unseen(() => fake.json('backup', 'verify'))).lacking;
    const exit = lacking.length && 9;
    const whole = await unseen(() => forms.whole(roots));
    expect(whole).toMatchObject({ exit, snapshot, pins: Object.keys(roots).length });
    const missing = await unseen(() => forms.missing(roots));
    expect(missing.exit, missing.err).toBe(exit);
    // Only `verify` reads the older versions, and so knows whether they can stand in.
    const told = (all: ShownShortfall[]) =>
      all
        .map(
          ({ what, cid, savedCid, lost }) =>
            `${what} ${cid === savedCid && lost.map(({ path }) => path)}`,
        )
        .sort();
    expect([told(whole.lacking), told(missing.lacking)]).toEqual([told(lacking), told(lacking)]);
    const left = packs.left();
    for (const [name, cid] of Object.entries(roots)) {
      const lack = lacking.find(({ what }) => what === `@${name}`);
      const rest = Object.entries(treeOf(cid)).filter(
        ([, file]) => left.has(cid) && left.has(file),
      );
      expect(whole.files[name]).toEqual(Object.fromEntries(rest));
      expect(missing.files[name]).toEqual(lack ? {} : treeOf(cid));
      await checkName(name, cid, lack);
    }
    await checkExact(pick([...catalogs.keys()].filter((id) => idsNow().includes(id))));
  }

  for (const name of names) await edit(name);
  await backUp();
  return { steps, check, pick };
}

test.for(Array.from({ length: rounds }, (_, at) => firstSeed + at))(
  'seed %i',
  { timeout: 900_000 },
  async (seed, { onTestFailed }) => {
    const { steps, check, pick } = await createModel(seed);
    const done: string[] = [];
    onTestFailed(() => console.error(`the steps were ${done.join(', ')}`));
    while (done.length < stepsPerRound) {
      // Each kind comes once before any comes again.
      const unused = Object.entries(steps).filter(([kind]) => !done.includes(kind));
      const [kind, step] = pick(unused.length > 0 ? unused : Object.entries(steps));
      done.push(kind);
      await step();
      await check();
    }
  },
);
