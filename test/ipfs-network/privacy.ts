/**
 * What is public is found, and strangers hear of nothing else. master-1 announces and fetches.
 * worker-1 has both settings off, and a bootstrap peer that counts its connections.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import {
  type Agents,
  areAnnounced,
  eventually,
  startAgents,
  startFront,
  writeFolder,
} from './agents.ts';
import { startDht, startKubo } from './kubos.ts';
import { startRecordingPeer } from './recording-peer.ts';

const onBoth = ['--min', '2', '--max', '2', '--wait'];

/** Stores one of each kind of content. Returns the ids that the DHT may and may not learn. */
async function storeContent(agents: Agents) {
  const folderOf = (word: string): string =>
    writeFolder(join(agents.dir, word), { 'index.html': word, 'in/a.txt': `in ${word}` });
  const stored = async (...words: string[]): Promise<string> =>
    (await agents.json<{ cid: string }>(...words, ...onBoth)).cid;
  const ipnsOf = async (name: string): Promise<string> => {
    await eventually(agents, 'a key', async () => (await agents.client.getName({ name })).ipns);
    return (await agents.client.getName({ name })).ipns ?? '';
  };
  const earlier = await stored('sync', folderOf('earlier'), 'site');
  const site = await stored('sync', folderOf('current'), 'site', '--public');
  const pin = await stored('add', folderOf('open'), '--public');
  const secret = await stored('add', folderOf('secret'));
  const unlisted = await stored(
    'sync',
    folderOf('unlisted'),
    'unlisted',
    '--public',
    '--no-listing',
  );
  const share = await agents.json<{ cid: string }>('share', `${secret}/in`);
  return {
    open: { site, pin, siteKey: await ipnsOf('site') },
    hidden: { earlier, secret, unlisted, unlistedKey: await ipnsOf('unlisted'), share: share.cid },
  };
}

export async function privacy(dir: string): Promise<void> {
  const recorder = await startRecordingPeer();
  const [front, servers] = await Promise.all([startFront(dir), startDht(dir, 2)]);
  const bootstrap = servers.map(({ address }) => address);
  let connections = 0;
  const counter = createServer((socket) => {
    connections += 1;
    socket.destroy();
  });
  await once(counter.listen(0, '127.0.0.1'), 'listening');
  const counted = `/ip4/127.0.0.1/tcp/${(counter.address() as AddressInfo).port}`;
  const on = { announce: true, fetch: true, bootstrap: [...bootstrap, recorder.address] };
  const agents = await startAgents({
    dir,
    names: ['master-1', 'worker-1'],
    env: { NODE_EXTRA_CA_CERTS: front.caFile },
    configOf: (name) => ({
      gateway: name === 'master-1' ? front.gateway : { url: front.gateway.url },
      ipfsNetwork: {
        allowPrivateAddresses: true,
        ...(name === 'master-1' ? on : { bootstrap: [counted] }),
      },
    }),
  });
  await eventually(agents, 'the recording peer is dialled', recorder.wasDialled);
  const { open, hidden } = await storeContent(agents);
  await eventually(agents, 'the site and the pin are announced', () => areAnnounced(agents, 2));
  await eventually(agents, 'a round has seen the last name', async () => {
    const { names } = await agents.client.listPublic();
    return names.every(({ announcement }) => announcement?.why !== 'waiting');
  });
  const listed = await agents.cli('public');
  assert.match(listed, /@site .*https:\/\/site\.localhost:\d+\/ +yes/);
  assert.match(listed, /@unlisted .* no: a name without listings/);
  assert.match(listed, /2 of 3 announced/);

  const { caFile } = front;
  const stranger = await startKubo(join(dir, 'stranger'), {
    routing: 'dhtclient',
    bootstrap,
    caFile,
  });
  const read = (path: string): Promise<string> => stranger.run('--timeout=60s', 'cat', path);
  assert.equal(await read(`/ipfs/${open.pin}/in/a.txt`), 'in open');
  assert.equal(await read(`/ipns/${open.siteKey}/in/a.txt`), 'in current');

  const onlyOn = (node: string): string[] => ['--on', node, '--min', '1', '--max', '1'];
  const errorOf = async (cid: string, node: string): Promise<string> => {
    const read = async () =>
      (await agents.client.getPin({ cid })).copies.find((one) => one.node === node)?.status;
    let error = '';
    await eventually(agents, `${node} fails to fetch`, async () => {
      error = (await read())?.lastError ?? '';
      return error;
    });
    return error;
  };
  const theirs = await stranger.run(
    'add',
    '-r',
    '-Q',
    writeFolder(join(dir, 'theirs'), { a: 'theirs' }),
  );
  await stranger.run('routing', 'provide', theirs);
  await agents.cli('pin', 'add', theirs, ...onlyOn('worker-1'));
  assert.match(await errorOf(theirs, 'worker-1'), /no provider has.*ipfsNetwork\.fetch/);
  await agents.cli('pin', 'add', theirs, ...onlyOn('master-1'), '--wait');
  assert.equal(await agents.cli('cat', `${theirs}/a`), 'theirs');
  // kubo prints a CIDv0, and the log has the pin's CIDv1.
  const { cid: fetched } = await agents.client.getPin({ cid: theirs });
  await eventually(agents, 'the log has the announcement and the search', () => {
    const log = readFileSync(agents.node('master-1').logFile, 'utf8');
    const lines = [`${open.pin}.*announced to the IPFS`, `${fetched}.*complete after a search`];
    return lines.every((line) => new RegExp(line).test(log));
  });
  assert.deepEqual([connections, agents.networkPids('worker-1')], [0, []]);
  const { stdout: listening } = await execa('ss', ['--listening', '--tcp', '--udp', '--processes']);
  const listens = (pid: number | null): boolean => listening.includes(`pid=${pid},`);
  const pids = [agents.node('master-1').pid(), ...agents.networkPids('master-1')];
  assert.deepEqual(pids.map(listens), [true, false, false]);

  // A repair of content whose only copy is gone must not ask strangers for it.
  const folder = writeFolder(join(dir, 'lost'), { a: 'lost' });
  const { cid: lost } = await agents.json<{ cid: string }>(
    'add',
    folder,
    ...onlyOn('master-1'),
    '--wait',
  );
  await agents.signal('master-1', 'SIGKILL');
  rmSync(join(agents.node('master-1').data, 'content'), { recursive: true });
  agents.start('master-1');
  await agents.leader();
  assert.doesNotMatch(await errorOf(lost, 'master-1'), /IPFS network/);

  const heardOf = (ids: object): string[] =>
    Object.entries(ids).flatMap(([kind, id]) => (recorder.hasHeardOf(id) ? kind : []));
  assert.deepEqual(heardOf(open), Object.keys(open));
  assert.deepEqual(heardOf({ ...hidden, lost }), []);
  assert.equal(await stranger.run('routing', 'findprovs', hidden.secret), '');
}
