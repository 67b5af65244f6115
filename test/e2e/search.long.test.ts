/** Search, the graph and MCP on real agents, with the real embedding model. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { IndexingStatus } from '#search/api.ts';
import { pdfOf } from '../unit/search/pdf.ts';
import { type Cluster, createCluster, until } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';
import { nodeBinary } from './program.ts';

process.env.BELLWETHER_INDEX_EMBEDDER = 'local';

let cluster: Cluster;
let cid = '';

// biome-ignore lint/suspicious/noExplicitAny: answers are checked by the assertions
type Json = any;

async function call(name: string, path: string, body?: object, method = 'POST'): Promise<Json> {
  const headers = {
    authorization: `Bearer ${cluster.token(name)}`,
    'content-type': 'application/json',
  };
  const how = body === undefined ? {} : { method, headers, body: JSON.stringify(body) };
  return (await fetchAsOwner(`${cluster.node(name).url}${path}`, how)).json();
}
const cli = (name: string, ...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node(name).data]);
const search = (query: string, name = 'leecher-1') =>
  call(name, `/v1/search?consistency=linearizable&q=${query}`);

function folderOf(name: string, files: Record<string, string | Buffer>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(cluster.dir, name, path)), { recursive: true });
    writeFileSync(join(cluster.dir, name, path), content);
  }
  return join(cluster.dir, name);
}

async function untilIndexing(what: string, holds: (now: IndexingStatus) => boolean) {
  const seen = () => call('leecher-1', '/v1/indexing');
  const now = async () => {
    const { indexing } = await call('leecher-1', '/status');
    return indexing && holds(indexing) ? (indexing as IndexingStatus) : null;
  };
  return until(what, now, { deadlineMs: 180_000, seen });
}

const derivedKeys = async (type: string, prefix: string): Promise<string[]> =>
  (await call('leecher-1', `/v1/index/${type}?limit=1000&prefix=$bw/${prefix}`)).entries.map(
    ({ key }: Json) => key,
  );

beforeAll(async () => {
  const names = ['master-1', 'master-2', 'master-3', 'leecher-1'];
  cluster = await createCluster({ names, configOf: () => ({ index: { fileBytesMax: 50_000 } }) });
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leader();
});
afterAll(() => cluster.stop());

test('what is added is found from a leecher, by text and by meaning; bad files fail alone', async () => {
  const folder = folderOf('notes', {
    'animals/cats.md': '# Cats\n\nKittens purr and chase mice. See [bread](../food.html).',
    'food.html': '<h1>Baking</h1><p>Knead the dough, let it rise, and put it in a hot oven.</p>',
    'space.pdf': pdfOf('The rocket reached orbit around the moon'),
    'broken.pdf': '%PDF-1.4 and then nothing',
    'huge.txt': 'many words '.repeat(5000),
    'photo.bin': Buffer.alloc(60_000),
  });
  ({ cid } = jsonOf<{ cid: string }>(await cli('master-1', 'add', folder, '--json')));
  const diary = folderOf('private', { 'diary.txt': 'zebras' });
  const unindexed = (await cli('master-1', 'add', diary, '--no-index', '-Q')).out.trim();
  await untilIndexing('all files', ({ pending, indexed }) => pending === 0 && indexed === 4);
  expect(await search('orbit&mode=text')).toMatchObject({
    mode: 'text',
    hits: [
      {
        cid,
        path: 'space.pdf',
        mediaType: 'application/pdf',
        snippet: expect.stringContaining('rocket'),
      },
    ],
    staleMs: 0,
  });
  // The first query loads the leecher's model, and falls back to text if that takes too long.
  await expect
    .poll(() => search('feline pets&mode=semantic&limit=1'), { timeout: 60_000 })
    .toMatchObject({ mode: 'semantic', hits: [{ name: 'cats.md' }], notice: null });
  expect((await search('zebras&mode=text')).hits).toEqual([]);
  expect(await search(`zebras&mode=text&in=${cid}`)).toMatchObject({ hits: [], notice: null });
  expect(await search(`zebras&mode=text&in=${unindexed}`)).toMatchObject({
    hits: [],
    notice: expect.stringContaining(`${unindexed} is not an indexed pin`),
  });
  expect((await cli('leecher-1', 'search', 'making', 'a', 'loaf')).out).toMatch(/^1\. food\.html/);
  const { out } = await cli('leecher-1', 'index', 'status');
  expect(out).toMatch(
    /broken\.pdf +the PDF cannot be read.*\n.*huge\.txt +the file has 55000 bytes/,
  );
  expect(out).toMatch(/1 of the indexed files gave no text.*WITHOUT TEXT.*photo\.bin +no text/s);
  expect((await cli('leecher-1', 'graph', 'path', cid, `${cid}/food.html`)).out).toBe(
    `${cid}\n${cid}/food.html\n`,
  );
  expect(
    (await call('leecher-1', `/v1/graph/neighbors?node=${cid}/animals/cats.md`)).edges,
  ).toEqual([{ from: `${cid}/animals/cats.md`, to: `${cid}/food.html`, type: 'links_to' }]);
  expect((await call('leecher-1', '/v1/index/embeddings')).entries).toEqual([]);
  expect((await call('leecher-1', '/api/dashboard/status')).data).toMatchObject({
    vector_index: { total_vectors: 3 },
    knowledge_graph: { total_entities: 8, total_relationships: 8 },
  });
});

test('rows are imported with errors by line, searched, and exported; a leecher takes none', async () => {
  const good = ['{"key":"a","value":{"vector":[1,0]}}', '{"key":"b","value":{"vector":[0,1]}}'];
  const lines = [good[0], 'broken', '{"key":"$bw/x","value":{}}', '', good[1]];
  const file = join(folderOf('rows', { 'rows.jsonl': lines.join('\r\n') }), 'rows.jsonl');
  const { exit, err } = await cli('master-1', 'index', 'import', 'embeddings', file);
  expect([exit, err]).toEqual([
    2,
    expect.stringMatching(/line 2: not JSON.*\n.*line 3: .*reserved.*\n.*2 rows imported/),
  ]);
  const found = await call('leecher-1', '/v1/search/vector?consistency=linearizable', {
    vector: [1, 9],
  });
  expect(found.hits).toMatchObject([{ key: 'b' }, { key: 'a' }]);
  expect(await call('leecher-1', '/v1/search/vector', { vector: [1] })).toMatchObject({
    status: 400,
  });
  expect((await cli('leecher-1', 'index', 'export', 'embeddings')).out).toBe(
    `${good.join('\n')}\n`,
  );
  expect(await call('leecher-1', '/v1/indexing/rebuild', {})).toMatchObject({ status: 403 });
});

async function mcpClient(
  transport: 'http' | 'stdio',
  token: string | null,
  mode: 'auto' | 'legacy' = 'auto',
) {
  const { mcp } = await call('master-1', '/status');
  const client = new Client({ name: 'test', version: '1' }, { versionNegotiation: { mode } });
  const requestInit = { headers: token === null ? {} : { authorization: `Bearer ${token}` } };
  const args = [cluster.program, 'mcp', '--data', cluster.node('master-1').data];
  await client.connect(
    transport === 'http'
      ? new StreamableHTTPClientTransport(new URL(`http://127.0.0.1:${mcp.port}/mcp`), {
          requestInit,
        })
      : new StdioClientTransport({ command: nodeBinary(), args }),
  );
  onTestFinished(() => client.close());
  return client;
}

test.each([
  ['http', 'auto'],
  ['http', 'legacy'],
  ['stdio', 'legacy'],
] as const)('the MCP client calls every tool over %s (%s)', async (transport, mode) => {
  const client = await mcpClient(transport, cluster.token('master-1'), mode);
  const called = new Set<string>();
  const use = async (name: string, input = {}): Promise<Json> => {
    called.add(name);
    const result = await client.callTool({ name, arguments: input });
    return result.isError ? result.content : result.structuredContent;
  };
  expect((await use('status')).node.name).toBe('master-1');
  expect([(await use('members')).members.length, (await use('health')).members.length]).toEqual([
    4, 4,
  ]);
  await vi.waitFor(async () => {
    expect(JSON.stringify(await use('why_leader'))).toContain(await cluster.leader());
  }, 30_000);
  expect((await use('search', { query: 'rocket', mode: 'text' })).hits[0].name).toBe('space.pdf');
  expect((await use('graph_neighbors', { node: cid })).nodes).toHaveLength(7);
  expect((await use('get_content', { cid })).entries).toHaveLength(7);
  const added = await use('add_content', { name: 'note.txt', text: `é ${transport} ${mode}` });
  expect(await use('get_content', { cid: added.cid, length: 4 })).toMatchObject({
    text: `é ${transport[0]}`,
    nextOffset: 4,
  });
  expect(await use('pin', { cid: added.cid, name: 'renamed' })).toMatchObject({ cid: added.cid });
  // A listing comes from the node's own catalog, and master-1 may be a follower.
  await expect
    .poll(async () => (await use('list_pins')).pins, { timeout: 10_000 })
    .toContainEqual(expect.objectContaining({ name: 'renamed' }));
  const { version } = await use('set_name', { name: 'note', cid: added.cid, expectedVersion: 0 });
  expect((await use('list_names')).names).toMatchObject([{ name: 'note', cid: added.cid }]);
  expect((await use('list_files', { contains: 'note' })).entries).toContainEqual(
    expect.objectContaining({ name: '@note', cid: added.cid }),
  );
  expect((await use('name_history', { name: 'note' })).versions).toMatchObject([{ version }]);
  expect((await use('name_diff', { name: 'note', from: version })).changes).toEqual([]);
  expect((await use('remove_name', { name: 'note' })).unpinned).toEqual([]);
  const changes = [{ type: 'put', path: 'a/b.txt', text: mode }];
  const edited = await use('edit_files', { name: 'drafts', changes });
  expect(await use('get_content', { cid: edited.cid, path: 'a/b.txt' })).toMatchObject({
    text: mode,
  });
  expect((await use('remove_name', { name: 'drafts' })).unpinned).toEqual([edited.cid]);
  expect(await use('unpin', { cid: added.cid })).toMatchObject({ cid: added.cid });
  expect(await use('daemon_status', { daemon: 'ipfs' })).toMatchObject({ mode: 'off' });
  expect(await use('daemon_action', { daemon: 'ipfs', action: 'start' })).toMatchObject([
    { text: expect.stringContaining('off') },
  ]);
  const { tools } = await client.listTools();
  expect(tools.map(({ name }) => name).sort()).toEqual([...called].sort());
  // Every write can lower a pin's copies or stop a daemon, so clients must ask first.
  expect(tools.filter(({ annotations }) => annotations?.destructiveHint === false)).toEqual([]);
});

test('MCP gives the extracted text of documents, and takes arguments as models write them', async () => {
  const folder = join(import.meta.dirname, '../fixtures/search/mcp-hit-unreadable');
  const added = jsonOf<{ cid: string }>(await cli('master-1', 'add', folder, '--json'));
  await untilIndexing('three more files', ({ pending, indexed }) => pending === 0 && indexed === 7);
  await search('walrus', 'master-1');
  const client = await mcpClient('http', cluster.token('master-1'));
  const use = async (name: string, input: Record<string, unknown>): Promise<Json> =>
    (await client.callTool({ name, arguments: input })).structuredContent;
  for (const query of ['walrus', 'Möwe', 'platypus']) {
    const { hits } = await use('search', {
      query,
      limit: '3',
      mode: null,
      mediaType: '',
      label: '',
    });
    const place = { cid: hits[0].cid, path: hits[0].path };
    expect(await use('get_content', place)).toMatchObject({
      extracted: true,
      text: expect.stringContaining(query),
    });
  }
  expect(await use('get_content', { cid: added.cid, path: 'b.csv', raw: true })).toHaveProperty(
    'base64',
  );
  const note = await use('add_content', { name: 'n.txt', text: 'alpaca', base64: '' });
  for (const pin of [note, added]) await use('unpin', { cid: pin.cid });
  const { tools } = await client.listTools();
  expect(tools.find(({ name }) => name === 'search')?.inputSchema).toMatchObject({
    required: ['query'],
    properties: { limit: { type: 'integer' } },
  });

  const { mcp } = await call('master-1', '/status');
  for (const accept of ['application/json', '*/*']) {
    const params = { name: 'members', arguments: null };
    const response = await fetch(`http://127.0.0.1:${mcp.port}/mcp/`, {
      method: 'POST',
      headers: {
        accept,
        authorization: `Bearer ${cluster.token('master-1')}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params }),
    });
    expect(((await response.json()) as Json).result.structuredContent.members).toHaveLength(4);
  }
});

test('an import says how many rows have no usable vector', async () => {
  const values = [{ embedding: [0.1, 0.9] }, { values: [0.1, 0.9] }, { vector: ['0.1', '0.9'] }];
  const lines = values.map((value, at) => JSON.stringify({ key: `e${at}`, value }));
  const file = join(folderOf('rows', { 'other.jsonl': lines.join('\n') }), 'other.jsonl');
  const { exit, err } = await cli('master-1', 'index', 'import', 'embeddings', file);
  expect([exit, err]).toEqual([0, expect.stringMatching(/3 rows have no usable vector.*"vector"/)]);
  for (const at of values.keys()) await cli('master-1', 'index', 'rm', 'embeddings', `e${at}`);
});

test('MCP needs a token, and only reads with a read token; other sites are refused, and a leecher has no MCP port', async () => {
  await expect(mcpClient('http', null)).rejects.toThrow('401');
  const { token } = await call('master-1', '/v1/api-tokens', { scope: 'read' });
  const client = await mcpClient('http', token);
  expect((await client.callTool({ name: 'status' })).isError).toBeFalsy();
  expect(await client.callTool({ name: 'unpin', arguments: { cid } })).toMatchObject({
    isError: true,
    content: [{ text: expect.stringContaining('scope read') }],
  });
  const { mcp } = await call('master-1', '/status');
  const foreign = { method: 'POST', headers: { origin: 'http://other.example' } };
  expect((await fetch(`http://127.0.0.1:${mcp.port}/mcp`, foreign)).status).toBe(403);
  expect((await call('leecher-1', '/status')).mcp).toBeNull();
});

test('removing a pin removes what was derived, once a pause has ended; own rows stay', async () => {
  await call('master-1', '/v1/pause', { reason: 'test' }, 'PUT');
  await cli('master-1', 'pin', 'rm', cid);
  expect((await search('rocket')).hits).toEqual([]);
  expect(await derivedKeys('content_metadata', `file/${cid}`)).toHaveLength(6);
  await cli('master-1', 'resume');
  await untilIndexing(
    'no files',
    ({ pending, indexed, failed, withoutText }) => pending + indexed + failed + withoutText === 0,
  );
  // The edits of earlier tests leave their fence and tickets, and a token its row.
  const left = await derivedKeys('content_metadata', '');
  expect(left.filter((key) => !/^\$bw\/(edit(-fence$|\/)|api-token\/)/.test(key))).toEqual([]);
  for (const type of ['embeddings', 'knowledge_graph'])
    expect(await derivedKeys(type, '')).toEqual([]);
  expect((await call('leecher-1', '/v1/index/embeddings')).entries).toHaveLength(2);
});

test('killing the leader and then the indexing node ends with every file indexed once', async () => {
  const count = 600;
  const files = Array.from({ length: count }, (_, i) => [`${i}.txt`, `Item word${i}.`]);
  const folder = folderOf('many', Object.fromEntries(files));
  await cli('master-1', 'add', folder);
  const restart = async (name: string) => {
    await cluster.signal(name, 'SIGKILL');
    await cluster.leader();
    cluster.start(name);
    await cluster.voters(3);
  };
  await untilIndexing('the first files', ({ indexed }) => indexed > 0);
  await restart(await cluster.leader());
  await cli('master-1', 'index', 'rebuild');
  const working = await until(
    'a job',
    async () => {
      const [job] = (await call('leecher-1', '/v1/index/content_metadata?prefix=$bw/job/')).entries;
      const { members } = await call('leecher-1', '/status');
      return job?.value.cursor
        ? members.find(({ peerId }: Json) => peerId === job.value.node).name
        : null;
    },
    { deadlineMs: 120_000 },
  );
  await restart(working);
  // The rebuild leaves out the diary, which is not to be indexed.
  await untilIndexing('all files', ({ pending, indexed }) => pending === 0 && indexed === count);
  expect(await derivedKeys('content_metadata', 'text/')).toHaveLength(count);
  expect(await derivedKeys('embeddings', '')).toHaveLength(count);
  expect((await search('word599&mode=text', working)).hits).toMatchObject([{ path: '599.txt' }]);
});

test('deleted index files are rebuilt, and without a model search falls back to text', async () => {
  await cluster.signal('leecher-1', 'SIGTERM');
  rmSync(join(cluster.node('leecher-1').data, 'search'), { recursive: true });
  writeFileSync(
    join(cluster.dir, 'leecher-1.yaml'),
    JSON.stringify({ index: { modelDir: cluster.dir } }),
  );
  cluster.start('leecher-1');
  await cluster.leader();
  expect(await search('word7')).toMatchObject({
    mode: 'text',
    hits: [{ path: '7.txt' }],
    notice: expect.stringMatching(/text only: .*tokenizer.json is missing/),
  });
  await untilIndexing('the status says so', ({ embedder }) => embedder.state === 'unavailable');
});
