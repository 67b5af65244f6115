import { expect, test } from 'vitest';
import { tryText } from '../../../../src/cli/demo/demo.ts';

test('each command that it offers names its agent, whatever BELLWETHER_URL says there', () => {
  const node = (name: string, port: number) => ({
    name,
    data: `/tmp/demo/${name}`,
    statusUrl: `http://127.0.0.1:${port}`,
    pid: () => port,
  });
  const nodes = [node('master-1', 9099), node('leecher-1', 9103)] as const;
  const text = tryText(
    { first: nodes[0], leader: nodes[0], leecher: nodes[1] },
    'bafk',
    'worker-2',
    'some words',
  );
  expect(text).toContain(' search some words --url ');
  expect(text).toContain('switchover --to worker-2 ');
  const commands = text.split('\n').filter((line) => line.startsWith('  '));
  expect(commands).toHaveLength(7);
  for (const command of commands) expect(command).toMatch(/ --url http:\/\/127\.0\.0\.1:9\d+/);
});
