/**
 * Records the mark of a service's process, as this checkout writes it:
 * `node test/formats/record-listed-pins.ts test/fixtures/formats/listed-pins-N`.
 */
import { mkdirSync } from 'node:fs';
import { present } from '../../src/base/assert.ts';
import { openMarkFile } from '../../src/fleet/federation/mark-file.ts';
import { cidOf } from '../unit/fleet/federation/shared-fleet.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
await openMarkFile(target).write({
  process: '0b5c7c3e-6f0a-4d51-9a53-1f6a1d0c2e44 4211 98765',
  epoch: 'e'.repeat(32),
  index: 42,
  exceptions: new Set([cidOf(0)]),
});
