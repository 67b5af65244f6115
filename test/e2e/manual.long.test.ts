/** Follows Getting started, and with the real embedding model the README and the everyday tasks. */
import { homedir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { blocksOf, readPage } from '../manual/blocks.ts';
import { openTerminal } from '../manual/terminal.ts';

const withModel = {
  BELLWETHER_INDEX_EMBEDDER: 'local',
  XDG_CACHE_HOME: process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'),
};

test('Getting started builds a cluster whose file outlives its leader, and stops it', async () => {
  const blocks = blocksOf(readPage('docs/getting-started.md'));
  const terminal = await openTerminal();
  await terminal.follow(blocks);
  // `wait` returns once all agents have ended.
  expect(await terminal.run('wait; ls -d m? w?')).toContain('m1\nm2\nw1\n');
});

test("the README's walk-through works on the demo", async () => {
  const terminal = await openTerminal(withModel);
  const docs = join(import.meta.dirname, '../../docs');
  await terminal.run(`bellwether demo --files '${docs}' >demo.log 2>&1 & demo=$!`);
  onTestFinished(async () => void (await terminal.run('kill $demo; wait')));
  const exportLine = await vi.waitFor(() => terminal.run("grep '^ *export BELLWETHER_' demo.log"), {
    timeout: 300_000,
    interval: 250,
  });
  await terminal.run(exportLine);

  // The README shows the usual case. On a busy machine, the other master may lead by now.
  const leader = (await terminal.run('bellwether leader')).split(' ')[0];
  const heir = leader === 'master-1' ? 'master-2' : 'master-1';
  const readme = readPage('README.md').replace(/master-[12]/g, (name) =>
    name === 'master-1' ? String(leader) : heir,
  );
  await terminal.follow(blocksOf(readme));
  expect(await terminal.run('bellwether pin status hello.txt')).toContain(`\n${leader} `);
});

test('the everyday tasks work on the cluster of Getting started', async () => {
  const start = blocksOf(readPage('docs/getting-started.md'));
  const stop = start.filter(({ section }) => section === 'Stop the cluster');
  const terminal = await openTerminal(withModel);
  await terminal.follow(start.filter((block) => !stop.includes(block)));
  await terminal.follow(blocksOf(readPage('docs/tasks.md')));

  // The node that replaced the dead one has every file, and so has the restored cluster.
  const files = 'hello.txt todo.txt @papers/bread.txt @shop/index.html @invoices/march.txt';
  for (const node of ['w2', 'r1']) {
    expect(await terminal.run(`BELLWETHER_URL= bellwether cat ${files} --data ${node}`)).toBe(
      'hello, cluster\nCall the plumber about the tap.\nKnead flour, water and yeast.\n' +
        '<h1>Open on Sundays</h1>\nPaid in March.\n',
    );
  }
  await terminal.follow(stop);
});
