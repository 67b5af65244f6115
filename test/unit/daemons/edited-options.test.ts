/** Which edits of the configuration file a daemon's next start takes. */
import { expect, test, vi } from 'vitest';
import { followEditedOptions } from '#daemons/edited-options.ts';
import type { DaemonOptions } from '#daemons/options.ts';

const first = { mode: 'managed', privateNetwork: true, settings: { a: 1 } } as const;
const second = { ...first, settings: { a: 2 } };

function follow() {
  let saved: DaemonOptions | null = first;
  const remember = vi.fn();
  const read = vi.fn(() => {
    if (saved === null) throw new Error('line 3: hunter2');
    return { daemons: { ipfs: saved }, remember };
  });
  const next = followEditedOptions(
    { ipfs: first },
    { stamp: async () => JSON.stringify(saved), read },
  );
  function save(options: typeof saved) {
    saved = options;
    return next('ipfs');
  }
  return { save, read, remember };
}

test('edited settings are read once, taken and remembered', async () => {
  const { save, read, remember } = follow();
  await save(second);
  expect(await save(second)).toEqual({ options: second, withheld: [] });
  expect(read).toHaveBeenCalledOnce();
  expect(remember).toHaveBeenCalledOnce();
});

test.each([
  [
    'opens kubo',
    { ...first, privateNetwork: false },
    /^restart the agent to apply privateNetwork$/,
  ],
  ['has lost the section', {}, /^restart the agent to apply mode/],
  ['is not valid', null, /^[^:]*config check'$/],
])('a file that %s changes nothing, and says so until it is mended', async (_, options, text) => {
  const { save, remember } = follow();
  await save(second);
  expect(await save(options)).toEqual({ options: second, withheld: [expect.stringMatching(text)] });
  expect(remember).toHaveBeenCalledOnce();
  expect(await save(first)).toEqual({ options: first, withheld: [] });
});
