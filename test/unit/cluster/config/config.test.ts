import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse as parseYaml } from 'yaml';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { clusterWideKeys } from '#cluster/config/cluster-settings.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { configSchema } from '#cluster/config/schema.ts';

let dir = '';
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-config-'));
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const load = (flags: Record<string, unknown>, env: Record<string, string> = {}, yaml?: string) => {
  const file = yaml === undefined ? null : join(dir, 'config.yaml');
  if (file !== null && yaml !== undefined) writeFileSync(file, yaml);
  return loadConfig({ file, env, flags });
};

function issuesOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    expect(error).toBeInstanceOf(AgentError);
    expect((error as AgentError).code).toBe('bad-request');
    return (error as AgentError).message;
  }
  throw new Error('it was accepted');
}

describe('sources', () => {
  test('defaults are those of the documentation', () => {
    const config = load({ role: 'worker', nodeId: 'a' });
    expect(config).toMatchObject({
      zone: 'default',
      httpHost: '127.0.0.1',
      httpPort: 9099,
      openProbes: false,
      readToken: 'content',
      consistency: 'linearizable',
      mdns: false,
      startCluster: false,
      workersMayLead: true,
      timing: { heartbeatMs: 100, leaseMs: 500, electionMsMin: 560, electionMsMax: 630 },
    });
  });

  test('flags go over the environment, the environment over the file', () => {
    const yaml = 'role: worker\nzone: file\nhttpPort: 1\nmeshPort: 2\n';
    const env = { BELLWETHER_ZONE: 'env', BELLWETHER_HTTP_PORT: '3' };
    const config = load({ httpPort: '4' }, env, yaml);
    expect(config).toMatchObject({ zone: 'env', httpPort: 4, meshPort: 2 });
  });

  test('the address of a Kubernetes service is not taken for a port', () => {
    const link = {
      BELLWETHER_HTTP_PORT: 'tcp://10.0.0.7:80',
      BELLWETHER_MESH_PORT: 'udp://[::1]:9',
    };
    expect(load({ role: 'worker' }, link)).toMatchObject({ httpPort: 9099, meshPort: 4101 });
    expect(issuesOf(() => load({ role: 'worker', httpPort: 'tcp://10.0.0.7:80' }))).toMatch(
      /httpPort \(on the command line\)/,
    );
  });

  test('texts become what the field takes', () => {
    const env = {
      BELLWETHER_PEERS: 'a:1, b:2',
      BELLWETHER_START_CLUSTER: 'true',
      BELLWETHER_OPEN_PROBES: '1',
      BELLWETHER_MDNS: 'true',
    };
    const config = load({ role: 'master', workersMayLead: 'false' }, env);
    const started = { startCluster: true, openProbes: true, mdns: true };
    expect(config).toMatchObject({ peers: ['a:1', 'b:2'], ...started });
    expect(config.workersMayLead).toBe(false);
  });

  const root = join(dirname(fileURLToPath(import.meta.url)), '../../../..');
  const example = readFileSync(join(root, 'config/bellwether.example.yaml'), 'utf8');

  test('the example file is a valid configuration with the documented defaults', () => {
    const flags = { nodeId: 'a', data: '/tmp/a' };
    const defaults = load({ ...flags, role: 'worker' });
    const { origins, ...values } = load({ ...flags, role: 'worker' }, {}, example);
    expect({ ...values, origins: defaults.origins }).toEqual(defaults);
    // A copy of the example must not override the cluster's settings.
    expect(clusterWideKeys.filter((key) => key in origins)).toEqual([]);
    const rules = example.replace(/^ {2}# (?=rules:| {2}[a-z-]+: \{.* forMs:)/gm, '  ');
    expect(load({ role: 'worker' }, {}, rules).alerts).toEqual(defaults.alerts);
    // The timing stands there as comments.
    const all = example.replace(/^ {2}# (?=\w+Ms\w*:)/gm, '  ');
    expect(parseYaml(all).timing).toEqual({ preset: 'lan', ...defaults.timing });
  });

  test('another preset in the example file is not undone by what else stands there', () => {
    const wan = load({ role: 'worker' }, {}, example.replace('preset: lan', 'preset: wan'));
    expect(wan.timing).toMatchObject({ heartbeatMs: 300, leaseMs: 1500 });
  });

  test('the example file names every setting', () => {
    const namesIn = ({ properties = {} }: z.core.JSONSchema.BaseSchema): string[] =>
      Object.entries(properties).flatMap(([name, inner]) => [
        name,
        ...(typeof inner === 'object' ? namesIn(inner) : []),
      ]);
    const names = namesIn(z.toJSONSchema(configSchema, { io: 'input', unrepresentable: 'any' }));
    // What a remark says of a setting does not count.
    const settings = example.replace(/^[ #]+/gm, '').replace(/ #.*/g, '');
    expect(names.filter((name) => !new RegExp(`\\b${name}:`).test(settings))).toEqual([]);
  });

  test('a section without lines is left out, and ~ is the home folder', () => {
    const config = load({ role: 'worker' }, {}, 'timing:\ndaemons:\ndata: ~/flock\n');
    expect(config.timing.heartbeatMs).toBe(100);
    expect(config.data).toBe(join(homedir(), 'flock'));
  });

  test('a folder without a certificate names join, unless something else is wrong', () => {
    const data = join(dir, 'nobody');
    expect(() => load({ data })).toThrow(`${data} holds no certificate. To join a cluster, run`);
    const absent = { file: join(dir, 'absent.yaml'), env: {}, flags: { data } };
    expect(issuesOf(() => loadConfig(absent))).toMatch(/absent.yaml can't be read/);
    expect(load({ data, role: 'worker' }).role).toBe('worker');
    expect(loadConfig({ ...absent, file: null, certified: () => ({ role: 'witness' }) }).role).toBe(
      'witness',
    );
  });

  test('the result is frozen', () => {
    const config = load({ role: 'worker' });
    expect(Object.isFrozen(config)).toBe(true);
    expect(Object.isFrozen(config.timing)).toBe(true);
    expect(Object.isFrozen(config.peers)).toBe(true);
  });
});

describe('mistakes', () => {
  test('are all listed at once, each with its field and its source', () => {
    const text = issuesOf(() =>
      load(
        { role: 'boss', httpPort: '99999' },
        { BELLWETHER_RANK: 'high' },
        'zone: [7]\nzonee: x\n',
      ),
    );
    expect(text).toMatch(/role \(on the command line\): must be one of master, worker/);
    expect(text).toMatch(/httpPort \(on the command line\): .*; got 99999/);
    expect(text).toMatch(/rank \(BELLWETHER_RANK\)/);
    expect(text).toMatch(/zone \(in .*config\.yaml\)/);
    expect(text).toMatch(
      /zonee \(in .*config\.yaml\): no such setting; there are role, nodeId, zone/,
    );
  });

  test.each([
    [{ heartbeatMs: 200 }, /heartbeatMs x 3 is 600; it must be at most leaseMs \(500\)/],
    [{ leaseMs: 550 }, /leaseMs x 1.11 is 611; it must be at most electionMsMin \(560\)/],
    [{ electionMsMax: 560 }, /electionMsMin \(560\) must be less than electionMsMax \(560\)/],
    [{ electionMsMax: 300 }, /electionMsMin \(560\) must be less than electionMsMax \(300\)/],
  ])('timing %o is refused', (timing, expected) => {
    expect(issuesOf(() => load({ role: 'worker', timing }))).toMatch(expected);
  });

  test("a role that was changed in place does not make the file's old settings an error", () => {
    const data = mkdtempSync(join(dir, 'changed-'));
    const role = 'leecher';
    const claims = { name: 'w1', role, zone: 'default' };
    const payload = Buffer.from(JSON.stringify(claims)).toString('base64url');
    writeFileSync(join(data, 'certificate.jwt'), `x.${payload}.y`);
    expect(load({ data, rank: 5 })).toMatchObject({ role: 'leecher', rank: 5 });
    // A token's role is new to the machine that joins by it.
    const joining = { file: null, env: {}, flags: { data, rank: 5 }, certified: () => ({ role }) };
    expect(issuesOf(() => loadConfig(joining))).toMatch(/rank 5: a leecher never leads/);
  });

  test('the longest election timeout follows the shortest where only that is given', () => {
    const { timing } = load({ role: 'worker', timing: { electionMsMin: 1120 } });
    expect(timing).toMatchObject({ electionMsMin: 1120, electionMsMax: 1260 });
  });

  test('the limits themselves are accepted', () => {
    const timing = { heartbeatMs: 200, leaseMs: 600, electionMsMin: 666, electionMsMax: 667 };
    expect(load({ role: 'worker', timing }).timing).toMatchObject(timing);
  });

  test.each([
    [{ role: 'leecher', rank: 1 }, /rank 1: a leecher never leads/],
    [{ role: 'witness', rank: 1 }, /rank 1: a witness never leads/],
    [{ role: 'worker', dialOutOnly: true }, /dialOutOnly: a worker may vote/],
    [{ role: 'worker', startCluster: true }, /only a master can do; role is worker/],
  ])('settings that disagree on who may lead are refused: %o', (flags, expected) => {
    expect(issuesOf(() => load(flags))).toMatch(expected);
  });

  test.each([
    [{ role: 'master', httpPort: 5000, meshPort: 5000 }, /both 5000/],
    [{ startCluster: true }, /role: must be one of/],
    [{ role: 'worker', nodeId: 'Upper' }, /nodeId .*must be 1 to 63 of a-z/],
    [
      { role: 'worker', timing: { hold: 1 } },
      /timing.hold .*: no such setting; there are preset, heartbeatMs/,
    ],
    [{ role: 'worker', peers: 'a:1,nonsense' }, /peers.1 .*must be a multiaddr .*; got "nonsense"/],
    [{ role: 'worker', peers: 'a:70000' }, /peers.0 .*must be a multiaddr or host:port/],
    [{ role: 'worker', meshPort: 'x' }, /meshPort .*must be a port, 0 to 65535; got "x"/],
    [{ role: 'worker', startDaemon: 'kubo' }, /--start-daemon: got 'kubo'. It takes ipfs, /],
  ])('%o is refused', (flags, expected) => {
    expect(issuesOf(() => load(flags))).toMatch(expected);
  });

  test('a file that is not there, not YAML, or no mapping', () => {
    const flags = { role: 'worker' };
    expect(issuesOf(() => loadConfig({ file: join(dir, 'absent.yaml'), env: {}, flags }))).toMatch(
      /absent.yaml can't be read/,
    );
    expect(issuesOf(() => load(flags, {}, 'a: [1'))).toMatch(/is not YAML/);
    expect(issuesOf(() => load(flags, {}, `a: ${'[{'.repeat(17)}`))).toMatch(/32 brackets/);
    expect(load(flags, {}, `# ${'['.repeat(40)}\nzone: a`).zone).toBe('a');
    expect(issuesOf(() => load(flags, {}, '- a\n'))).toMatch(/must be a mapping/);
  });

  test('a tag that means nothing here is not passed over', () => {
    const issues = issuesOf(() => load({ role: 'worker' }, {}, 'zone: !secret my-zone\n'));
    expect(issues).toMatch(/Unresolved tag: !secret at line 1, column 7/);
  });
});

describe('addresses as people type them', () => {
  const withReceiver = (more: object) => {
    const mail = { type: 'email', from: 'a@example.org', to: ['b@example.org'] };
    const receivers = [{ ...mail, url: 'smtp://127.0.0.1/', ...more }];
    return load({ role: 'worker' }, {}, JSON.stringify({ alerts: { receivers } }));
  };

  test.each([
    ['smtp://user:Bx/9z+k@127.0.0.1:25', /%2F.* or put the password in secretFile/],
    ['smtp://ops@example.org:2024#9z@127.0.0.1:25', /%23/],
    ['smtp://ops@example.org:2024?9z@127.0.0.1:25', /%3F/],
    ['smtp://127.0.0.1:25/inbox', /no path and no fragment/],
    ['smtp://127.0.0.1:99999', /no valid host and port/],
    ['127.0.0.1:25', /starts with smtp:/],
  ])('the mail URL %s is refused with its cause', (url, cause) => {
    const issues = issuesOf(() => withReceiver({ url }));
    expect(issues).toMatch(cause);
    expect(issues).not.toContain('9z');
  });

  test('other URLs get the same hint', () => {
    const env = { BELLWETHER_TRACING_ENDPOINT: 'https://me:a/b@otel.example' };
    expect(issuesOf(() => load({ role: 'worker' }, env))).toContain('%2F');
  });

  test('an address may have a display name, but no line break', () => {
    const from = 'Fleet Alerts <a@example.org>';
    expect(withReceiver({ from }).alerts.receivers).toMatchObject([{ from }]);
    expect(issuesOf(() => withReceiver({ from: `Bcc: c\n${from}` }))).toContain('mail address');
  });

  const base = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://otel:4318' };
  test.each<[Record<string, string>, string | null]>([
    [base, 'http://otel:4318'],
    [{ ...base, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'http://otel/own' }, 'http://otel/own'],
    [{ OTEL_EXPORTER_OTLP_ENDPOINT: 'otel:4317' }, null],
    [{ ...base, OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' }, null],
    [{ ...base, OTEL_SDK_DISABLED: 'TRUE' }, null],
    [{ ...base, OTEL_TRACES_EXPORTER: 'none' }, null],
  ])("OpenTelemetry's variables %j give the collector %s", (env, endpoint) => {
    expect(load({ role: 'worker' }, env).tracing.endpoint).toBe(endpoint);
  });
});

test('the public gateway is off unless it gets a port of its own', () => {
  const flags = { role: 'master', data: dir };
  expect(load(flags).gateway.port).toBeNull();
  const env = { BELLWETHER_GATEWAY_PROXIES: '10.0.0.0/8,::1' };
  const { gateway } = load({ ...flags, gatewayPort: '8080', gatewayDomain: 'localhost' }, env);
  expect(gateway).toMatchObject({
    port: 8080,
    domain: 'localhost',
    proxies: ['10.0.0.0/8', '::1'],
  });
  for (const [yaml, issue] of Object.entries({
    'port: 9099': 'needs its own',
    'domain: https://example.org': 'without a scheme',
    'url: https://example.org/pages': 'without a path',
    'url: example.org:8080': 'without a path',
    'proxies: [10.0.0.0/33]': 'or a network',
  }))
    expect(issuesOf(() => load(flags, {}, `gateway:\n  ${yaml}\n`))).toContain(issue);
});

test('announcing to the IPFS network needs an https URL of the gateway', () => {
  const loadWith = (url: string | null) => () =>
    load({ role: 'worker' }, {}, `ipfsNetwork: { announce: true }\ngateway:\n  url: ${url}`);
  expect(issuesOf(loadWith(null))).toMatch(/ipfsNetwork.announce: gateway.url .* not set/);
  expect(issuesOf(loadWith('http://example.org'))).toContain('it is http://example.org');
  expect(loadWith('HTTPS://example.org')().ipfsNetwork.announce).toBe(true);
});
