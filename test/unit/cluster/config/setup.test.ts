import { expect, test } from 'vitest';
import type { Setup } from '#base/wire/cluster/setup.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { linesToAdd, setupOf, setupWarnings } from '#cluster/config/setup.ts';
import { scratchHome } from '../../cli/command-line.ts';

function setupIn(yaml: string): Setup {
  const { home, write } = scratchHome();
  write('agent.yaml', yaml);
  const flags = { data: home, nodeId: 'w', role: 'worker' };
  return setupOf(loadConfig({ file: `${home}/agent.yaml`, env: {}, flags, certified: () => ({}) }));
}

const fleet = 'content: {engine: ipfs-cluster}\ndaemons: {ipfs: {privateNetwork: true}}';

test.each([
  fleet,
  'content: {engine: kubo}\ndaemons: {ipfs: {network: local}}',
  'daemons: {ipfs: {mode: managed}}',
])('the lines give a bare machine the setup of %j, with its confinement', (yaml) => {
  const usual = setupIn(yaml);
  expect(setupIn(linesToAdd('worker', setupIn('{}'), usual).join('\n'))).toEqual(usual);
});

test.each([
  ['witness', '{}'],
  ['leecher', '{}'],
  ['worker', fleet],
  ['worker', 'daemons: {ipfs: {mode: off}}'],
  ['worker', 'content: {engine: kubo}\ndaemons: {ipfs_cluster_service: {mode: off}}'],
] as const)('a %s with %j lacks nothing', (role, yaml) => {
  expect(linesToAdd(role, setupIn(yaml), setupIn(fleet))).toEqual([]);
});

test('the daemons of at least half of the machines are expected on the others', () => {
  const detailsOf = (...files: string[]): string[] =>
    setupWarnings(
      files.map((yaml, i) => ({ name: `w${i}`, role: 'worker', setup: setupIn(yaml) })),
    ).map(({ detail }) => detail);
  expect(detailsOf('{}', fleet, fleet, '{}')).toEqual([
    "the others' daemons are missing on w0, w3",
  ]);
  expect(detailsOf('{}', fleet, '{}')).toEqual([]);
});
