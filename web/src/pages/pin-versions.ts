/** Tells apart the pins of a name's versions, which are all called like the name. */

import type { NameHistory, NamePage } from '#api/client/generated/types.ts';
import { get, urlOf } from '../api.ts';
import { usePolled } from '../live.ts';
import { namesMax } from '../parts/top-upload.tsx';

type Pins = readonly { readonly cid: string; readonly name: string }[];

async function loadVersions(pins: Pins): Promise<Map<string, string>> {
  const { names } = await get<NamePage>(urlOf(['v1', 'names'], { limit: namesMax }));
  const texts = new Map<string, string>();
  for (const { name } of names.filter((one) => pins.some((pin) => pin.name === one.name))) {
    const { versions } = await get<NameHistory>(urlOf(['v1', 'names', name, 'history']));
    for (const { cid } of pins.filter((pin) => pin.name === name)) {
      const found = versions.find((one) => one.cid === cid);
      if (found)
        texts.set(cid, `version ${found.version}${found === versions[0] ? ', current' : ''}`);
    }
  }
  return texts;
}

/** The text for each pin that is a version, by its CID. */
export const useVersions = (pins: Pins): ReadonlyMap<string, string> | null =>
  usePolled(pins.map(({ cid }) => cid).join() || null, 10_000, () => loadVersions(pins)).data;
