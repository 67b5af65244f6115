/** When kubo's peers are pinged, and when they count as unheard. */
import { expect, test } from 'vitest';
import { createSilenceWatch } from '#daemons/kubo/kubo-silence.ts';

test.each([
  { afterMs: 3000, bytesIn: 1, silent: 'abc', pinged: '', hears: true },
  { afterMs: 12_000, bytesIn: 2, silent: 'abc', pinged: '', hears: true },
  { afterMs: 12_000, bytesIn: 1, silent: '', pinged: 'a', hears: true },
  { afterMs: 12_000, bytesIn: 1, silent: 'ab', pinged: 'abc', hears: true },
  { afterMs: 12_000, bytesIn: 1, silent: 'abc', pinged: 'abc', hears: false },
])('%j', async ({ afterMs, bytesIn, silent, ...expected }) => {
  let nowMs = 0;
  let pinged = '';
  const isSilent = async (peer: string) => {
    pinged += peer;
    return silent.includes(peer);
  };
  const hearsAny = createSilenceWatch(() => nowMs);
  await hearsAny({ peers: [...'abc'], bytesIn: 1, isSilent });
  nowMs = afterMs;
  const hears = await hearsAny({ peers: [...'abc'], bytesIn, isSilent });
  expect({ pinged, hears }).toEqual(expected);
});
