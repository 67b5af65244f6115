/** The recording of a data folder's engine and daemons is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/node/config/config.ts';

test('daemons-1 gives a start without a file its engine, settings and private network', () => {
  const data = join(import.meta.dirname, '../fixtures/formats/daemons-1');
  const ipfs = { mode: 'managed', privateNetwork: true, settings: { 'Gateway.NoFetch': true } };
  expect(loadConfig({ file: null, env: {}, flags: { data, role: 'master' } })).toMatchObject({
    content: { engine: 'kubo' },
    daemons: { ipfs },
  });
});
