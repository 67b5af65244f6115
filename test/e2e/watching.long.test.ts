/** The commands that an operator watches a cluster with, on a real agent. */
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster, freePorts } from './cluster.ts';
import { runCommand } from './command.ts';
import { nodeBinary } from './program.ts';

let cluster: Cluster;
const poll = (read: () => string) => expect.poll(read, { timeout: 60_000 });
const cli = (...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node('master-1').data]);

/** Starts a command that does not end, and returns what it has printed so far. */
function start(...words: string[]): () => string {
  const child = execa(
    nodeBinary(),
    [cluster.program, ...words, '--data', cluster.node('master-1').data],
    { reject: false },
  );
  let out = '';
  child.stdout.on('data', (text) => {
    out += text;
  });
  onTestFinished(() => void child.kill());
  return () => out;
}

beforeAll(async () => {
  cluster = await createCluster({ names: ['master-1'] });
  cluster.startAll();
  await cluster.leader();
});
afterAll(() => cluster.stop());

test('--watch and events -f show changes, also across a restart of the agent', async () => {
  const [rows, events] = [
    start('index', 'ls', 'embeddings', '--watch', '200ms'),
    start('events', '-f'),
  ];
  await poll(rows).toContain('KEY');
  await poll(events).toMatch(/master-1 leads in term \d+ \(it won the election\)/);
  await cluster.signal('master-1', 'SIGTERM');
  await poll(rows).toContain('no agent answers');
  cluster.start('master-1');
  await cluster.leader();
  await cli('index', 'put', 'embeddings', 'fresh', '{}');
  await poll(rows).toContain('fresh');
  await poll(events).toMatch(
    /Agent is stopping on master-1 \(it was asked to stop\).*Agent started/s,
  );
  expect(events()).not.toContain('Failure');
});

test('top prints once into a pipe, through the first address that answers', async () => {
  const [dead] = await freePorts(1);
  const { out, exit } = await cli(
    'top',
    '--url',
    `http://127.0.0.1:${dead},${cluster.node('master-1').url}`,
  );
  expect([exit, out]).toEqual([
    0,
    expect.stringMatching(/^No incidents.\n\nleader master-1, .*\nmaster-1 +LEADER +alive/s),
  ]);
});

test('a support bundle has the status and the settings, and not the token', async () => {
  const file = join(cluster.dir, 'bundle.tar.gz');
  expect(JSON.parse((await cli('support-bundle', '-o', file, '--json')).out).missing).toEqual([]);
  const read = async (...names: string[]) => (await execa('tar', ['-xzOf', file, ...names])).stdout;
  expect(JSON.parse(await read('status.json')).node.name).toBe('master-1');
  expect(JSON.parse(await read('settings.json')).settings.length).toBeGreaterThan(20);
  const { loops } = JSON.parse(await read('loops.json'));
  for (const name of ['release-old-versions', 'reconcile-local-copies'])
    expect(loops).toContainEqual(expect.objectContaining({ name, runs: expect.any(Number) }));
  expect(await read()).not.toContain(cluster.token('master-1'));
});

test('bash completes commands and options', async () => {
  const script = `bellwether() { "$NODE" "$PROGRAM" "$@"; }
    source <(bellwether completion bash)
    COMP_LINE="$*" COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)) COMP_POINT=\${#COMP_LINE}
    $(complete -p bellwether | sed 's/.*-F \\([^ ]*\\).*/\\1/') 2>/dev/null
    echo "\${COMPREPLY[@]}"`;
  const env = { NODE: nodeBinary(), PROGRAM: cluster.program };
  const complete = async (...words: string[]) =>
    (await execa('bash', ['-c', script, '-', 'bellwether', ...words], { env })).stdout;
  expect([await complete('sea'), await complete('pin', 'ls', '--sta')]).toEqual([
    'search',
    '--state --stale',
  ]);
});
