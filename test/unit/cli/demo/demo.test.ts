import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { tryText } from '#cli/demo/demo.ts';

test("the walk-through's line sets its variables in a shell, whatever the folder's name", () => {
  const viewer = { data: "/tmp/ann's $HOME", statusUrl: 'http://127.0.0.1:9101', pid: () => 7 };
  const [, line] = tryText({ viewer, leader: { ...viewer, pid: () => 42 } }).split('\n');
  const script = `${line}; echo "$BELLWETHER_URL|$BELLWETHER_DATA|$LEADER_PID"`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(
    "http://127.0.0.1:9101|/tmp/ann's $HOME|42\n",
  );
});
