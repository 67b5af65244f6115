/** One script of `ipfs-cluster-ctl` and `ipfs` commands, run against ipfs-cluster and against us. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster, freePorts, until } from '../e2e/cluster.ts';
import { daemonBinary } from './binaries.ts';
import {
  type ForeignKubo,
  type ForeignService,
  startKubo,
  startService,
} from './foreign-daemons.ts';

const folder = mkdtempSync(join(tmpdir(), 'bellwether-cluster-api-'));
const at = (...names: string[]): string => join(folder, ...names);
const [port = 0, proxyPort = 0] = await freePorts(2);
let kubo: ForeignKubo;
let service: ForeignService;
let cluster: Cluster;

beforeAll(async () => {
  mkdirSync(at('site', 'deep', 'empty'), { recursive: true });
  mkdirSync(at('client'));
  writeFileSync(at('site', 'deep', 'large.bin'), randomBytes(700_000));
  writeFileSync(at('site', 'ü +#?.txt'), 'hello');
  writeFileSync(at('site', 'nothing'), '');
  writeFileSync(at('site', '.hidden'), 'left out');
  symlinkSync('nothing', at('site', 'link'));
  for (const name of ['a', 'b', 'c', 'd']) writeFileSync(at(name), `file ${name}`);
  kubo = await startKubo(at('kubo'));
  service = await startService({ folder: at('service'), kubo: kubo.url });
  cluster = await createCluster({
    names: ['master-1'],
    configOf: () => ({ clusterApi: { port, proxyPort }, replication: { min: 1, max: 100 } }),
  });
  cluster.startAll();
  await cluster.leader();
  const hasMetrics = async () =>
    (await (await fetch(`${service.url}/monitor/metrics/freespace`)).text()).includes('peer') ||
    null;
  await until('the peer reports its space', hasMetrics, { deadlineMs: 40_000 });
}, 90_000);

afterAll(async () => {
  await Promise.all([cluster?.stop(), service?.end(), kubo?.end()]);
  rmSync(folder, { recursive: true, force: true });
});

/** Each line is one step. The lists of ipfs-cluster have no order. */
const script = `
ctl add --name first --metadata team=web --wait a
site=$(ctl add -r -Q --name site --rmin 1 --rmax 1 site); echo $site
ctl add -r --cid-version 1 --hidden --no-stream site
ctl --enc=json add -w a b | jq -c '[.name, .cid, .size]'
ctl add -r -w c site/deep b a; ipfs add -w b a
ctl add -r --raw-leaves site; ctl add --raw-leaves site/deep/large.bin; ipfs add -q --raw-leaves b
peer=$(ctl --enc=json id | jq -r .id); placed=$(ctl add -Q --wait --rmin 1 --rmax 1 --allocations $peer d)
ctl pin ls $placed; ctl pin add --wait -r 1 --allocations $peer --name placed $placed
ctl pin add --rmin 3 --rmax 2 $placed; echo $?
ctl pin add --no-status -r 1 --metadata note=$(seq -s, 200) $placed > /dev/null; ctl --enc=json pin ls $placed | jq -c .
ctl pin add --wait --name deep --expire-in 100h /ipfs/$site/deep
deep=$(ipfs ls $site | awk '/deep/ {print $1}'); echo $deep
ctl pin ls | sort
ctl --enc=json pin ls $site | jq -c 'del(.shard_size)'
ctl pin update --wait $site $(ipfs add -Q b) && ctl pin ls | sort
ctl status $site
ctl status --filter error
ctl recover $site; ctl recover --local $site; ctl recover
ctl pin rm --wait $deep
ctl pin ls $deep; echo $?
ctl pin rm $deep; echo $?
ctl status $deep
ctl peers ls | grep -c 'Sees 0 other peers'; ctl id | grep -c Addresses; ctl version | cut -c1-5
ctl health alerts; ctl health metrics freespace | wc -l
ipfs add -r site; ipfs add -q --cid-version 1 c
ipfs ls $site; ipfs ls -s $site/deep; ipfs ls $site/deep/large.bin
ipfs cat "$site/ü +#?.txt"; ipfs cat -o 262140 -l 9 $site/deep/large.bin | sha256sum
ipfs cat $site; echo $?
ipfs dag export $site > site.car; sha256sum < site.car
ipfs pin rm $site; ipfs pin ls $site; echo $?
ctl --enc=json add --format car site.car | jq -c '[.name, .cid, .bytes]'
ipfs dag import site.car
ipfs pin add $deep; ipfs pin ls $deep
ipfs pin update $deep $(ipfs add -Q c)
block=$(ipfs block put a); ipfs block get $block
node=$(echo '{"n":[1,2.5],"to":{"/":"'$block'"}}' | ipfs dag put); echo $node
ipfs dag get $node; ipfs dag get $node/n/1; ipfs dag get $node/to; ipfs dag get $site
ipfs pin ls | sort
ctl --enc=json ipfs gc | jq -c '.peer_map[] | [.peer, .error]'; ctl ipfs gc --local | grep -c CIDs:
`;

/** Returns the output of each step, without peer ids, node names and times. */
async function runScript(rest: number, rpc: number, token: string): Promise<string[]> {
  const address = (number: number): string => `/ip4/127.0.0.1/tcp/${number}`;
  const steps = script.trim().split('\n');
  const text = [
    `ctl() { "$CTL" --host ${address(rest)} --force-http --basic-auth "me:$TOKEN" "$@"; }`,
    `ipfs() { "$IPFS" --api ${address(rpc)} --api-auth "bearer:$TOKEN" "$@"; }`,
    ...steps.map((step, i) => `echo "== ${i + 1}"; ${step}`),
  ].join('\n');
  const env = {
    CTL: daemonBinary('ipfs-cluster-ctl'),
    IPFS: daemonBinary('ipfs'),
    IPFS_PATH: at('client'),
    TOKEN: token,
  };
  const how = { cwd: folder, env, reject: false, stdin: 'ignore', timeout: 100_000 } as const;
  const { stdout, stderr } = await execa('bash', ['-c', text], how);
  // Some steps fail on purpose. ipfs-cluster-ctl prints its errors as output.
  expect(stderr.match(/error.*/gi), stderr).toHaveLength(2);
  expect(stdout.match(/An error occurred|Incorrect Usage/g), stdout).toHaveLength(3);
  return stdout
    .replace(/12D3Koo\w+/g, 'PEER')
    .replace(/^ +> \S+ +: /gm, 'NODE: ')
    .replace(/\d{4}-\d\d-\d\d[ T][\d:.]+( \+0000 UTC|Z)?/g, 'TIME')
    .replace(/ \| Priority: \w+/g, '')
    .split(/== (?=\d+\n)/)
    .slice(1);
}

test('the script prints the same', async () => {
  const [theirs, ours] = await Promise.all([
    runScript(Number(new URL(service.url).port), service.proxy, 'none'),
    runScript(port, proxyPort, cluster.token('master-1')),
  ]);
  expect(theirs[1]).toMatch(/^2\nQm\w{44}\n$/);
  expect(ours).toEqual(theirs);
  expect(ours).toHaveLength(script.trim().split('\n').length);
});
