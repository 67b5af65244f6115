import { expect, test } from 'vitest';
import { engineFinding } from '#cli/doctor/engine-advice.ts';

const installs = [{ type: 'ipfs' }, { type: 'ipfs_cluster_service' }] as const;

test("an engine is proposed for a running agent's own daemons only", () => {
  const findingFor = (daemons: readonly (typeof installs)[number][]) =>
    engineFinding(installs, { engine: 'embedded', daemons });
  expect(findingFor([])).toMatchObject({ detail: 'embedded', remedy: null });
  expect(findingFor([installs[0]]).remedy).toContain('--engine kubo');
  expect(findingFor(installs).remedy).toContain('--engine ipfs-cluster');
});

test('without an agent, the daemons of the machine decide', () => {
  expect(engineFinding(installs, null).remedy).toContain('--engine ipfs-cluster');
});
