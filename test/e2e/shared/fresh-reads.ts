/** With the defaults, a read through one node sees what the other has just acknowledged. */
import { expect, test } from 'vitest';
import { sampleOf } from '../../tables.ts';
import { type Sending, send } from '../requests.ts';
import { cluster, clusterApiPorts, gatewayPorts, kuboPorts, names } from './cluster.ts';

const rounds = sampleOf([...Array(100).keys()], (round) => round < 4);
const ports = { kubo: kuboPorts, cluster: clusterApiPorts, gateway: gatewayPorts };

type Port = keyof typeof ports | undefined;
type Written = { word: string; cid?: string | undefined };

async function ask(node: string, request: string, how: Sending & { port?: Port } = {}) {
  const port = how.port && ports[how.port][names.indexOf(node)];
  const url = port ? `http://127.0.0.1:${port}` : cluster.node(node).url;
  return send({ url, token: cluster.token(node) }, request, how);
}

/** Each write resolves with a word that every later read must show. */
const writes = {
  async file(node: string, word: string) {
    const changes = [{ type: 'put', path: 'word.txt', text: word }];
    const body = { changes };
    const edited = await ask(node, 'POST /v1/names/fresh/files?confirmPublic=true', { body });
    expect(edited.status, edited.text).toBe(200);
    return { word, cid: edited.json.cid };
  },
  async entry(node: string, word: string) {
    const put = await ask(node, 'PUT /v1/index/peer_lists/fresh', { body: { word } });
    expect(put.status, put.text).toBe(200);
    return { word };
  },
  async pin(node: string, word: string) {
    const headers = { 'content-type': 'application/octet-stream' };
    const query = `name=${word}&min=1&max=1&index=false`;
    const added = await ask(node, `POST /v1/content?${query}`, {
      body: Buffer.from(word),
      headers,
    });
    expect(added.status, added.text).toBe(201);
    return { word, cid: added.json.cid };
  },
};

test('a public name is made for the reads', async () => {
  const { cid } = await writes.file('master-1', 'first');
  const published = await ask('master-1', 'PUT /v1/names/fresh', { body: { cid, public: true } });
  expect(published.status, published.text).toBe(200);
});

test.for<[kind: keyof typeof writes, request: string, shown: keyof Written, port?: Port]>([
  ['file', 'GET /v1/content/@fresh/word.txt', 'word'],
  ['file', 'GET /v1/files/@fresh', 'cid'],
  ['file', 'GET /v1/names/fresh', 'cid'],
  ['file', 'GET /v1/public', 'cid'],
  ['file', 'GET /ipfs/@fresh/word.txt', 'word'],
  ['file', 'GET /ipns/fresh/word.txt', 'word', 'gateway'],
  ['entry', 'GET /v1/index/peer_lists/fresh', 'word'],
  ['entry', 'GET /v1/index/peer_lists?prefix=fresh', 'word'],
  ['pin', 'GET /v1/files?name=WORD', 'cid'],
  ['pin', 'GET /v1/pins/CID', 'word'],
  ['pin', 'GET /ipfs/CID', 'word'],
  ['pin', 'GET /allocations/CID', 'word', 'cluster'],
  ['pin', 'POST /api/v0/pin/ls?names=true&arg=CID', 'word', 'kubo'],
])('a new %s shows at once in %s', async ([kind, request, shown, port]) => {
  const leader = await cluster.leader();
  const [follower = ''] = names.filter((name) => name !== leader);
  for (const _ of rounds) {
    const written: Written = await writes[kind](leader, crypto.randomUUID());
    const asked = request.replace('WORD', written.word).replace('CID', written.cid ?? '');
    expect((await ask(follower, asked, { port })).text).toContain(written[shown]);
  }
});

test('the name of the reads is removed', async () => {
  expect((await ask('master-1', 'DELETE /v1/names/fresh')).status).toBe(200);
});
