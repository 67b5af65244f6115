/** The Overview's figure for daemons agrees with the incidents above it. */
import { expect, test } from 'vitest';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { daemonsNote } from '../../web/src/pages/daemons-note.ts';

test.each([
  ['running', 'under-replicated', '2 of 2', 'plain'],
  ['running', 'daemon-cut-off', '1 of 2', 'warn'],
  ['crash-loop', 'daemon-down', '1 of 2', 'warn'],
])('a kubo in the state %s and the incident %s make %s', (ipfs, code, value, tone) => {
  const page = { members: [{ daemonStates: { ipfs, lotus: 'running' } }], incidents: [{ code }] };
  expect(daemonsNote(page as unknown as StatusPage)).toMatchObject({ value, tone });
});
