/** `config check`, and through it the configuration as people type and save it. */
import { readdirSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { scratchHome } from '../command-line.ts';

async function check(yaml: string | Buffer, flags: string[] = [], env = {}) {
  const { home, write, run } = scratchHome();
  write('agent.yaml', yaml);
  for (const name of ['ipfs', 'ca']) writeFileSync(`${home}/${name}`, '', { mode: 0o755 });
  const { code, out, err } = await run(
    ['config', 'check', '~/agent.yaml', '--json', ...flags],
    env,
  );
  return { code, err, config: JSON.parse(out.replaceAll(home, 'HOME')).config };
}

const typed = `content:
  storeBytesMax: 10GB
  reserveBytes: 1.5 GiB
daemons:
  coolDownMs: 5m
  ipfs:
    # mode: managed
  lotus:
    autoHeal: 0
    ports: {api: "1234"}
    limits: {memoryBytes: 8G, cpus: "1.5"}
    settings: {aMs: 5m, folder: ~/x, n: "1", none: null}
timing:
  electionMsMin: 1s
zone: 01
httpPort: "9302"
mdns: yes
peers: a:1, b:2
logLevel: WARN
`;

test.each([
  ['as it is', typed],
  ['with a byte order mark and CRLF', `\ufeff${typed.replaceAll('\n', '\r\n')}`],
  ['with CR', typed.replaceAll('\n', '\r')],
  ['as UTF-16', Buffer.from(`\ufeff${typed}`, 'utf16le')],
  ['with a comment in Latin-1', Buffer.from(`# café\n${typed}`, 'latin1')],
])('units, quoted numbers and empty sections are taken %s', async (_, yaml) => {
  const { config } = await check(yaml);
  expect(config).toMatchObject({
    content: { storeBytesMax: 1e10, reserveBytes: 1.5 * 2 ** 30 },
    timing: { electionMsMin: 1000 },
    zone: '01',
    httpPort: 9302,
    mdns: true,
    peers: ['a:1', 'b:2'],
    logLevel: 'warn',
    role: null,
  });
  expect(config.daemons).toMatchObject({ coolDownMs: 300_000 });
  expect(config.daemons.lotus).toEqual({
    autoHeal: false,
    ports: { api: 1234 },
    limits: { memoryBytes: 8e9, cpus: 1.5 },
    settings: { aMs: '5m', folder: '~/x', n: '1', none: null },
  });
});

test('a variable takes 0 as it takes 1', async () => {
  const env = { BELLWETHER_WORKERS_MAY_LEAD: '0', BELLWETHER_OPEN_PROBES: '1\r' };
  expect((await check('', [], env)).config).toMatchObject({
    workersMayLead: false,
    openProbes: true,
  });
});

test('~ is the home folder in every path', async () => {
  const yaml = `networkKeyFile: ~/key
daemons:
  ipfs: {mode: managed, folder: ~/.ipfs, binary: ~/ipfs}
  lotus: {snapshot: ~/chain.car}
  ipfs_cluster_service:
    {mode: external, url: "https://m1", auth: {type: basic, file: ~/auth}, tls: {caFile: ~/ca}}
  ipfs_cluster_follow: {follow: {clusterName: c, bootstrapPeers: "a:1", secretFile: ~/secret}}
`;
  const text = JSON.stringify((await check(yaml, [], { BELLWETHER_DATA: '~/n' })).config);
  expect(text.match(/"HOME\//g)).toHaveLength(8);
  expect(text).not.toContain('~');
});

test.each([
  ['announce: [/ip4/node1.example.org/tcp/4302]', 'write /dns4/node1.example.org/'],
  ['announce: [/ip4/127.0.0.1:4302]', 'got "/ip4/127.0.0.1:4302"'],
  ['announce: [/ip4/192.0.2.1/udp/4101]', 'must be a multiaddr such as'],
  ['announce: [/ip4/192.0.2.1/tcp/70000]', 'must be a multiaddr such as'],
  ['peers: [/ip4/PUBLIC-ADDRESS/tcp/4101]', '/ip4/ takes an IP address'],
  ['peers: [/ip4/192.0.2.1/tcp/1/p2p/PEER-ID]', 'must be a multiaddr such as'],
  ['peers: ["http://m1:4101"]', 'host:port; got "http://m1:4101"'],
  ['peers: [192.0.2.300:4101]', 'host:port; got "192.0.2.300:4101"'],
  ['httpHost: 0.0.0.0:9099', 'without a scheme or a port; got "0.0.0.0:9099"'],
  ['meshHost: 10.0.0', 'an IP address or a host name'],
  ['httpHosts: [http://m1]', 'without a scheme'],
  ['content: {storeBytesMax: lots}', 'a number (bytes, or a size such as 10GB'],
  ['daemons: {checkMs: 5M}', '(milliseconds, or a duration such as 30s or 5m); got "5M"'],
  ['daemons: {checkMs: 10.000}', 'got "10.000"'],
  ['daemons: {ipfs: {mode: auto}}', 'must be one of "managed", "external"'],
  ['daemons: {ipfs: {privateNetwork: }}', 'true or false; got null'],
  ['mdns: 2', 'true or false; got 2'],
])('%s is refused with its field and cause', async (yaml, text) => {
  const { code, err } = await check(yaml);
  expect([code, err]).toEqual([2, expect.stringContaining(text)]);
  expect(err).toMatch(new RegExp(`${yaml.split(':')[0]}\\S* \\(in .*agent.yaml\\)`));
});

test('sound addresses are taken', async () => {
  const id = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA';
  const peers = ['[::1]:1', 'my_host.:1', '/dns/m1/tcp/1', `/ip6/::1/tcp/1/p2p/${id}`];
  const { config } = await check('', ['--peers', peers.join(), '--http-host', '[::]']);
  expect(config).toMatchObject({ peers, httpHost: '::' });
});

test('a value in another encoding is refused', async () => {
  expect((await check(Buffer.from('zone: köln', 'latin1'))).err).toContain('is not UTF-8');
});

test.each([
  ['```yaml\nzone: a\n```\n', 'line 1 is a Markdown code fence'],
  ['zone: a\nrank:\u00a01\nmdns: true\n', 'line 2 has a no-break space'],
])('what pasting left in %j is named', async (yaml, text) => {
  expect((await check(yaml)).err).toContain(text);
});

test('a worker that is asked to start a cluster gets the advice to join', async () => {
  const { code, err } = await check('startCluster: true', ['--role', 'worker']);
  expect([code, err]).toEqual([2, expect.stringContaining("'bellwether join TOKEN'")]);
});

test('the output is itself a configuration, and nothing is created', async () => {
  const { home, write, run } = scratchHome();
  const first = await run(['config', 'check', '--config', write('a.yaml', typed)]);
  expect(first.out).toContain('storeBytesMax: 10000000000\n');
  expect(await run(['config', 'check', write('a.yaml', first.out)])).toEqual(first);
  expect(readdirSync(home)).toEqual(['a.yaml']);
});

const withSecrets = `alerts:
  receivers:
    - {type: slack, url: "https://hooks.example/services/s3cret"}
    - {type: email, url: "smtps://me:s3cret@mail.example", from: a@b.example, to: [c@d.example]}
index: {embedder: "https://s3cret@embed.example/v1?key=s3cret", model: m}
content: {gateways: ["https://me:s3cret@gateway.example"]}
tracing: {endpoint: "https://me:s3cret@traces.example"}
update: {source: {git: "https://s3cret@git.example/b.git", ref: main}}
daemons:
  ipfs: {mode: managed, settings: {API.Authorizations: {me: {AuthSecret: "bearer:s3cret"}}}}
  lotus: {mode: external, url: "http://me:s3cret@lotus.example"}
`;

test.each([
  [0, 'mail.example', withSecrets],
  [2, 'index.embedder', 'index: {embedder: "https://me:s3cret@embed.example", model: m}'],
  [2, 'content.gateways', 'content: {gateways: ["ftp://me:s3cret/1@gateway.example"]}'],
  [2, 'alerts.receivers', 'alerts: {receivers: ["https://hooks.example/s3cret"]}'],
  [2, 'alerts.receivers', 'alerts: {receivers: {type: slack, url: "https://h.example/s3cret"}}'],
  [
    2,
    'is not https',
    'daemons: {ipfs: {mode: external, url: "http://a:s3cret@b", tls: {caFile: c}}}',
  ],
])('no secret is printed with exit code %i, beside %s', async (exit, shown, yaml) => {
  const { write, run } = scratchHome();
  write('agent.yaml', yaml);
  for (const flags of [[], ['--json']]) {
    const { code, out, err } = await run(['config', 'check', '~/agent.yaml', ...flags]);
    expect([code, out + err]).toEqual([exit, expect.stringContaining(shown)]);
    expect(out + err).not.toContain('s3cret');
  }
});

test.each([
  ['gateway: {port: 8443, tls: {certFile: ~/no.crt, keyFile: ~/no.key}}', 2, 'gateway.tls'],
  ['daemons: {ipfs: {mode: managed, binary: ~/none}}', 2, 'daemons.ipfs.binary'],
  [
    'daemons: {ipfs: {mode: managed}, ipfs_cluster_service: {mode: by-role, settings: {concurrent_pins: 3}}}',
    2,
    'concurrent_pins is not',
  ],
  [
    'daemons: {ipfs: {mode: managed}, ipfs_cluster_follow: {mode: managed, follow: {clusterName: a, bootstrapPeers: ["127.0.0.1:1"], secretFile: ~/none}}}',
    2,
    'follow.secretFile',
  ],
  ['daemons: {lotus: {mode: managed, settings: {LOTUS_PATH: x}}}', 2, 'is set by the agent'],
  ['daemons: {lotus: {mode: managed, snapshot: ~/none}}', 0, 'warning: daemons.lotus.snapshot'],
  ['daemons: {ipfs: {mode: managed, settings: {Addresses.API: x}}}', 0, 'has no effect'],
])('what a start would refuse or ignore is named: %s', async (yaml, code, text) => {
  const { write, run } = scratchHome();
  const ended = await run(['config', 'check', write('agent.yaml', yaml)]);
  expect(ended).toMatchObject({ code, err: expect.stringContaining(text) });
});
