/** What a restore does to names, their IPNS keys, public pins and rules, on real agents. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { Name } from '#api/client/index.ts';
import { verifyRecord } from '#content/ipns/records.ts';
import { type Cluster, getJson, until } from '../cluster.ts';
import { type Ended, jsonOf, runCommand } from '../command.ts';

const deadline = { timeout: 60_000, interval: 100 };
const passphrase = 'correct horse battery';
export function namesSuite(cluster: Cluster, gatewayPortOf: (node: string) => number): void {
  const site = join(cluster.dir, 'site');
  const sealed = join(cluster.dir, 'sealed.backup');
  const keyFile = join(cluster.dir, 'names.key');
  let ipns = '';
  let pin = '';
  const opened = { urlPath: '', token: '' };

  const run = (node: string, words: readonly string[], input = ''): Promise<Ended> =>
    runCommand(cluster.program, [...words, '--data', cluster.node(node).data], {
      input,
      env: { XDG_CACHE_HOME: cluster.dir },
    });

  async function cli(node: string, ...words: string[]): Promise<Ended> {
    const ended = await run(node, words);
    expect(ended.exit, ended.err).toBe(0);
    return ended;
  }

  function sync(node: string, page: string, ...flags: string[]): Promise<Ended> {
    writeFileSync(join(site, 'index.html'), page);
    return cli(node, 'sync', site, 'site', ...flags);
  }

  /** The target of the record that the node serves, verified against the first cluster's key. */
  async function targetAt(node: string): Promise<string | number> {
    const port = gatewayPortOf(node);
    const answer = await fetch(`http://127.0.0.1:${port}/routing/v1/ipns/${ipns}`);
    const isRecord = answer.headers.get('content-type')?.includes('ipns-record');
    if (isRecord) return (await verifyRecord(ipns, await answer.bytes())).value;
    return answer.ok ? 'no record' : answer.status;
  }

  async function sequenceAt(node: string): Promise<bigint> {
    const answer = await fetch(`http://127.0.0.1:${gatewayPortOf(node)}/routing/v1/ipns/${ipns}`);
    const isRecord = answer.headers.get('content-type')?.includes('ipns-record');
    return isRecord ? (await verifyRecord(ipns, await answer.bytes())).sequence : 0n;
  }

  const nameAt = (node: string): Promise<Name | null> =>
    getJson<Name>(`${cluster.node(node).url}/v1/names/site`);

  /** The statuses of the site, the public pin, the share, and a read with the API token. */
  function doorsOf(node: string): Promise<number[]> {
    const gateway = `http://127.0.0.1:${gatewayPortOf(node)}`;
    const answers = [
      ...['/ipns/site/', `/ipfs/${pin}`, opened.urlPath].map((path) => fetch(gateway + path)),
      fetch(`${cluster.node(node).url}/v1/names`, {
        headers: { authorization: `Bearer ${opened.token}` },
      }),
    ];
    return Promise.all(answers.map(async (answer) => (await answer).status));
  }

  async function start(node: string): Promise<void> {
    cluster.start(node);
    const leads = async () => (await cluster.status(node))?.election.acting || null;
    await until(`${node} leads`, leads, { deadlineMs: deadline.timeout });
  }

  beforeAll(async () => {
    mkdirSync(site);
    writeFileSync(keyFile, `${passphrase}\n`);
    await sync('master-1', 'one', '--public', '--min', '1');
    const keyOfSite = async () => (await nameAt('master-1'))?.ipns ?? null;
    ipns = await until('the name has a key', keyOfSite, { deadlineMs: deadline.timeout });
    const file = join(cluster.dir, 'notice.txt');
    writeFileSync(file, 'for all');
    const words = ['add', file, '--public', '--min', '1', '--on', 'master-1', '--json'];
    pin = jsonOf<{ cid: string }>(await cli('master-1', ...words)).cid;
    for (const making of [
      ['share', pin],
      ['api-token', 'create', '--name', 'app', '--scope', 'write'],
    ])
      Object.assign(opened, jsonOf(await cli('master-1', ...making, '--json')));
    const made = await run('master-1', ['backup', sealed, '--ask-passphrase'], passphrase);
    expect(made.out, made.err).toContain('sealed in it: the IPNS key of @site');
  });

  test('with its passphrase, a restored cluster signs under the same IPNS name', async () => {
    const wrong = await run('master-9', ['restore', sealed, '--ask-passphrase'], 'another phrase');
    expect(wrong).toMatchObject({ exit: 6, err: expect.stringContaining('does not open') });
    expect(existsSync(cluster.node('master-9').data)).toBe(false);

    const saved = await targetAt('master-1');
    const lost = jsonOf<{ cid: string }>(await sync('master-1', 'lost', '--json'));
    await expect.poll(() => targetAt('master-1'), deadline).toBe(`/ipfs/${lost.cid}`);

    const keyless = await run('master-9', ['restore', sealed]);
    expect(keyless).toMatchObject({ exit: 6, err: expect.stringContaining('give --key-file') });
    const words = ['restore', sealed, '--name', 'master-9', '--key-file', keyFile];
    const { out } = await cli('master-9', ...words);
    expect(out).toContain('\nrestored: the IPNS key of @site');
    expect(out).toMatch(/SUSPENDED.* 1 public name, 1 public pin, 1 share, 1 API token/);
    expect(out).toContain('Rules of 1 pin name nodes of the old cluster: master-1.');
    await start('master-9');
    expect(await doorsOf('master-9')).toEqual([404, 404, 404, 401]);
    await cli('master-9', 'suspended', '--resume', '@site');
    expect(await doorsOf('master-9')).toEqual([200, 404, 404, 401]);
    expect((await cli('master-9', 'suspended')).out).toContain(pin);
    await cli('master-9', 'suspended', '--resume-all');
    expect(await doorsOf('master-9')).toEqual([200, 200, 200, 200]);
    await expect.poll(() => targetAt('master-9'), deadline).toBe(saved);
    expect(await sequenceAt('master-9')).toBeGreaterThan(await sequenceAt('master-1'));
    const { cid } = jsonOf<{ cid: string }>(await sync('master-9', 'two', '--json'));
    await expect.poll(() => targetAt('master-9'), deadline).toBe(`/ipfs/${cid}`);
    const advice = async (): Promise<string> => (await run('master-9', ['status', '--json'])).out;
    await expect
      .poll(advice, deadline)
      .toContain('Rules name master-1, which the cluster does not');
    expect(await advice()).not.toContain('no complete copy');
    expect((await cli('master-9', 'cat', pin)).out).toBe('for all');

    expect(readFileSync(sealed, 'latin1')).not.toMatch(/for all|notice/);

    const exported = join(cluster.dir, 'site.key');
    await cli('master-9', 'name', 'export', 'site', exported);
    const secret = readFileSync(exported);
    const files = [sealed, cluster.node('master-1').logFile, cluster.node('master-9').logFile];
    for (const file of files)
      for (const hidden of [passphrase, secret, secret.toString('base64')])
        expect(readFileSync(file).includes(hidden), file).toBe(false);
    await cluster.signal('master-9', 'SIGKILL');
  });

  test('without one, each command says that the key is left out', async () => {
    const plain = join(cluster.dir, 'plain.backup');
    const made = await cli('master-1', 'backup', plain);
    expect(made.out).toContain('was read back whole');
    expect(made.out).toContain('NOT in it: the IPNS key of @site');
    const { out } = await cli('master-8', 'restore', plain, '--name', 'master-8');
    expect(out).toContain('NOT restored: the IPNS key of @site');
    await start('master-8');
    await cli('master-8', 'suspended', '--resume-all');
    expect((await sync('master-8', 'three')).out).toContain(`/ipns/${ipns} is NOT updated`);

    // A backup that lacks the key does not replace one that has it.
    const lacking = await run('master-8', [
      'backup',
      sealed,
      '--with-blocks',
      '--key-file',
      keyFile,
    ]);
    expect(lacking).toMatchObject({ exit: 9, err: expect.stringContaining('stays as it was') });

    const keyless = await run('master-1', ['backup', sealed, '--with-blocks']);
    expect(keyless).toMatchObject({ exit: 9, err: expect.stringContaining('stays as it was') });
    const verify = (file: string) =>
      run('master-1', ['backup', 'verify', file, '--key-file', keyFile]);
    expect([(await verify(sealed)).exit, (await verify(plain)).exit]).toEqual([0, 9]);

    const exported = join(cluster.dir, 'old.key');
    await cli('master-1', 'name', 'export', 'site', exported);
    await cli('master-8', 'name', 'import', 'site', exported);
    const name = await nameAt('master-8');
    expect([name?.ipnsKeyMissing, await targetAt('master-8')]).toEqual([
      false,
      `/ipfs/${name?.cid}`,
    ]);
    await cluster.signal('master-8', 'SIGKILL');
  });

  test('a file of only the catalog says that it has no content', async () => {
    const { out } = await cli('master-1', 'backup', join(cluster.dir, 'small'), '--catalog-only');
    expect(out).toContain('undamaged, but has NO content');
  });

  test('name rm deletes an IPNS key only after a confirmation', async () => {
    const refused = await run('master-1', ['name', 'rm', 'site']);
    expect(refused).toMatchObject({ exit: 4, err: expect.stringContaining(ipns) });
    expect(await nameAt('master-1')).toMatchObject({ ipns });
    const { out } = await cli('master-1', 'name', 'rm', 'site', '--delete-key');
    expect(out).toContain(`deleted the key of /ipns/${ipns}`);
    expect(await targetAt('master-1')).toBe('no record');
  });
}
