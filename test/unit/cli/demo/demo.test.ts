import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { setUpText, tryText } from '../../../../src/cli/demo/demo.ts';

test('each command that it offers names its agent, whatever BELLWETHER_URL says there', () => {
  const node = (name: string, port: number) => ({
    name,
    data: `/tmp/demo/${name}`,
    statusUrl: `http://127.0.0.1:${port}`,
    pid: () => port,
  });
  const nodes = [node('master-1', 9099), node('leecher-1', 9103), node('worker-1', 9101)] as const;
  const text = tryText(
    { viewer: nodes[2], leader: nodes[0], leecher: nodes[1] },
    'bafk',
    'worker-2',
    'some words',
  );
  expect(text).toContain(' search some words --url ');
  // The walk-through kills the leader.
  expect(text).not.toContain(nodes[0].statusUrl);
  expect(text).toContain('switchover --to worker-2 ');
  const commands = text.split('\n').filter((line) => line.startsWith('  '));
  expect(commands).toHaveLength(7);
  for (const command of commands) expect(command).toMatch(/ --url http:\/\/127\.0\.0\.1:9\d+/);
});

test("the walk-through's line sets its variables in a shell, whatever the folder's name", () => {
  const viewer = { data: "/tmp/ann's $HOME", statusUrl: 'http://127.0.0.1:9101', pid: () => 7 };
  const [, line] = setUpText({ viewer, leader: { ...viewer, pid: () => 42 } }).split('\n');
  const script = `${line}; echo "$BELLWETHER_URL|$BELLWETHER_DATA|$LEADER_PID"`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(
    "http://127.0.0.1:9101|/tmp/ann's $HOME|42\n",
  );
});
