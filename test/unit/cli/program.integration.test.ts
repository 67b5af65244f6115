import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { problemKinds } from '#api/http/server/problem.ts';
import { createHttpServer, type HttpServer } from '#api/http/server/server.ts';
import { AgentError, type ErrorCode } from '#base/error.ts';
import { exitCodeOf, exitCodes } from '#cli/exit-code.ts';
import type { Io } from '#cli/io.ts';
import { runProgram } from '#cli/program.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { runningView } from '../api/http/compat/dashboard/fake-daemons.ts';
import { createTestAgent, type TestAgent, token } from '../api/http/test-agent.ts';
import { lackingBackup, missingCid, sample } from '../fleet/operations/recovery/lacking-backup.ts';

let agent: TestAgent;
let port: HttpServer;
let url: string;
let folder: string;

beforeEach(async () => {
  agent = createTestAgent();
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
  port = createHttpServer(agent, options);
  url = `http://127.0.0.1:${(await port.listen()).port}`;
  folder = mkdtempSync(join(tmpdir(), 'bellwether-cli-'));
});

afterEach(async () => {
  await port.close();
  rmSync(folder, { recursive: true, force: true });
});

async function run(argv: readonly string[], env: Io['env'] = {}) {
  let out = '';
  let err = '';
  const io: Io = {
    out: (text) => {
      out += text;
    },
    err: (text) => {
      err += text;
    },
    watched: false,
    env: { BELLWETHER_URL: url, BELLWETHER_TOKEN: token, ...env },
  };
  const code = await runProgram(argv, io);
  return { code, out, err };
}

const page = {
  cluster: {
    id: 'c'.repeat(32),
    name: 'flock',
    epoch: 2,
    epochId: 'e'.repeat(32),
    strays: [{ name: 'worker-9', epoch: 1, epochId: 'd'.repeat(32) }],
  },
  node: {
    name: 'master-1',
    peerId: 'p1',
    role: 'master' as const,
    version: '1',
    canLead: false,
    cannotLeadReason: 'draining',
  },
  election: {
    state: 'follower',
    acting: false,
    leader: { name: 'master-2', role: 'master' },
    term: 7,
    voters: [{ name: 'master-1' }, { name: 'master-2' }],
    quorum: 2,
    failureTolerance: 0,
  },
  members: [
    { name: 'master-1', role: 'master', state: 'alive', statusUrl: null, zone: 'z', lastSeenMs: 3 },
    { name: 'evil\u001b[2J', role: 'worker', state: 'failed', zone: 'z', lastSeenMs: 90_000 },
  ],
  incidents: [],
  log: { commitIndex: 9, appliedIndex: 9 },
  replication: {
    pins: 4,
    underReplicated: 1,
    fetching: 0,
    failed: 0,
    bytesStored: 1500,
    bytesFree: 2e12,
  },
};

describe('commands that only read', () => {
  test('status and members as text and as JSON', async () => {
    agent.status = async () => page as unknown as StatusPage;
    const text = await run(['status']);
    expect(text.code).toBe(0);
    expect(text.out).toContain('master-2 (master), term 7');
    expect(text.out).toMatch(/^leader .*^changes .*^pins .*^node .*^epoch /ms);
    expect(text.out).toContain('only as a last resort: it is draining');
    // What `rejoin --accept-epoch` takes, and who needs it.
    expect(text.out).toContain(`epoch     2, id ${'e'.repeat(32)}\n`);
    expect(text.out).toContain(`worker-9 is in epoch 1 (${'d'.repeat(32)})`);
    expect(text.out).toContain('1.50 kB, free 2.00 TB');
    expect(JSON.parse((await run(['status', '--json'])).out)).toEqual(
      JSON.parse(JSON.stringify(page)),
    );
    const members = await run(['members']);
    expect(members.out).toMatch(/^NAME +ROLE/);
    // A name from another machine must not move the terminal's cursor.
    expect(members.out).not.toContain('\u001b');
    expect(members.out).toContain('evil?[2J');
    expect(JSON.parse((await run(['members', '--json'])).out)).toHaveLength(2);
  });

  test('leader exits with code 5 if no node leads', async () => {
    const { out } = await run(['leader']);
    expect(out).toContain('master-1 (master) leads in term 3');
    // Most ports answer on their own machine alone.
    expect(out).toContain('; its API is at http://127.0.0.1:9099');
    agent.answer = { acting: false, leader: null, term: 4, since: null, reason: 'election' };
    const none = await run(['leader', '--json']);
    expect(none.code).toBe(exitCodes['no leader']);
    expect(JSON.parse(none.out)).toMatchObject({ ok: false, code: 'no-leader', exit: 5 });
    expect(none.err).toBe('bellwether: nobody leads: election\n');
  });

  test('switchover says who leads, or why it did not happen for each candidate', async () => {
    expect((await run(['switchover', '--to', 'worker-1'])).out).toContain('worker-1 leads');
    expect((await run(['switchover'])).code).toBe(0);
    const dry = await run(['switchover', '--dry-run']);
    expect([dry.code, dry.out]).toEqual([0, expect.stringContaining('would hand over to')]);
    agent.operations.refuse = 'nobody else can lead now';
    for (const flags of [[], ['--dry-run']]) {
      const still = await run(['switchover', '--to', 'master-2', ...flags]);
      expect(still.code).toBe(4);
      expect(still.err).toMatch(/was not transferred: nobody else can lead now\n[\s\S]*draining/);
    }
  });
});

describe('maintenance', () => {
  test('drain waits until nothing relies on the node', async () => {
    agent.operations.drainsFor = 2;
    const begun = await run(['drain', 'worker-1', '--reason', 'new disk']);
    expect([begun.code, begun.out]).toEqual([0, expect.stringContaining('is draining: 0 pins')]);
    const { drainsFor } = agent.operations;
    expect(drainsFor).toBe(1);
    const waited = await run(['drain', '--wait']);
    expect([waited.code, waited.out]).toEqual([0, expect.stringMatching(/^master-1 is drained/)]);
    expect((await run(['undrain', 'worker-1'])).code).toBe(0);
    expect((await run(['undrain', 'worker-1'])).code).toBe(3);
    expect((await run(['drain', '--wait', 'soon'])).code).toBe(2);
    expect(agent.operations.asked).toContainEqual({
      drain: 'worker-1',
      reason: 'new disk',
      owner: expect.stringMatching(/.+@.+/),
    });
  });

  test('a drain does not count what nobody knows', async () => {
    const { operations } = agent;
    const { drain } = operations;
    operations.drainsFor = 1;
    operations.drain = async (...given) => {
      return { ...(await drain(...given)), pinsAtRisk: null, allocated: null };
    };
    const { out } = await run(['drain', 'worker-1']);
    expect(out).toBe('worker-1 is draining: how many pins rely on it is not known\n');
  });

  test("in a paused cluster, a drain does not wait for copies that won't be made", async () => {
    const { operations } = agent;
    const { drainState } = operations;
    operations.drainsFor = Number.POSITIVE_INFINITY;
    operations.drainState = async (name) => ({ ...(await drainState(name)), pinsAtRisk: 3 });
    await run(['pause', '--reason', 'racks']);
    for (const waiting of [
      ['drain', '--wait'],
      ['leave', '--drain'],
    ]) {
      const ended = await run(waiting);
      expect([ended.code, ended.err]).toEqual([
        exitCodes['not now'],
        expect.stringMatching(/@.* paused the cluster \(racks\): nothing is copied until .*resume/),
      ]);
      expect(ended.err).toContain('master-1 is draining: 3 pins rely on it');
    }
    expect(operations.asked).not.toContainEqual(expect.objectContaining({ leave: true }));
  });

  test('leave drains first if asked to, and forget refuses a running member', async () => {
    expect((await run(['leave', '--drain', '--json'])).code).toBe(0);
    expect(agent.operations.asked.map((one) => Object.keys(one as object)[0])).toEqual([
      'drain',
      'leave',
    ]);
    expect((await run(['forget', 'alive'])).code).toBe(4);
    expect(await run(['forget', 'alive', '--force'])).toMatchObject({
      code: 0,
      out: expect.stringContaining('bellwether revoke peer-of-alive'),
    });
  });

  test('a leecher leaves without a drain, once what it stored before is elsewhere', async () => {
    const { operations } = agent;
    agent.status = async () =>
      ({ node: { name: 'leecher-1', peerId: 'l', role: 'leecher' } }) as StatusPage;
    let looks = 0;
    operations.safeToStop = async () => ({ safe: ++looks === 2, reasons: [] });
    expect((await run(['leave', '--drain'])).code).toBe(0);
    expect(looks).toBe(2);
    expect(operations.asked).toEqual([expect.objectContaining({ leave: true })]);
  });

  test('a refused leave ends its own drain, and no other', async () => {
    const { operations } = agent;
    operations.leave = async () => {
      throw new AgentError('conflict', 'somebody else stops now');
    };
    const refused = await run(['leave', '--drain']);
    expect([refused.code, refused.err]).toEqual([4, expect.stringContaining('not drained any')]);
    expect((await operations.drainState('master-1')).draining).toBe(false);
    await run(['drain', '--reason', 'new disk']);
    expect((await run(['leave', '--drain'])).code).toBe(4);
    expect((await operations.drainState('master-1')).draining).toBe(true);
  });

  test('a command that waits survives a change of leader', async () => {
    const { operations } = agent;
    const { drainState, safeToStop } = operations;
    const failures = ['not-leader', 'outcome-unknown'] as const;
    const failing = failures.map((code) => new AgentError(code, 'ask again'));
    const failOnce = () => {
      const failure = failing.pop();
      if (failure) throw failure;
    };
    operations.drainsFor = 1;
    operations.drainState = async (name) => {
      if (operations.drainsFor < 1) failOnce();
      return drainState(name);
    };
    expect((await run(['drain', '--wait'])).code).toBe(0);
    expect(failing).toEqual([]);
    operations.safety = { safe: false, reasons: [] };
    operations.safeToStop = async (reserveMs) => {
      const answer = await safeToStop(reserveMs);
      operations.safety = { safe: true, reasons: [] };
      if (answer.safe && failing.length > 0) failOnce();
      return answer;
    };
    failing.push(new AgentError('no-quorum', 'ask again'));
    expect((await run(['safe-to-stop', '--wait'])).code).toBe(0);
    expect(failing).toEqual([]);
  });

  test('network-key: step by step, by fingerprint, and with force only where it is asked for', async () => {
    expect((await run(['network-key', 'switch'])).code).toBe(4);
    const owner = expect.stringMatching(/.+@.+/);
    const rotated = await run(['network-key', 'rotate']);
    expect([rotated.code, rotated.out]).toEqual([0, expect.stringContaining('FOLLOWS bbbbbbbb')]);
    expect((await run(['network-key', 'switch', '--force'])).code).toBe(0);
    expect((await run(['network-key', 'retire'])).code).toBe(0);
    expect(agent.operations.asked).toEqual([
      { rotate: owner },
      { switchOver: { owner, force: true } },
      { retire: { owner, force: false } },
    ]);
    const listed = await run(['network-key', 'ls', '--json']);
    expect(JSON.parse(listed.out)).toMatchObject({ sending: 'bbbbbbbb', next: null });
  });

  test('pause and resume', async () => {
    const paused = await run(['pause', '--reason', 'racks', '--for', '2h']);
    expect([paused.code, paused.out]).toEqual([0, expect.stringContaining('paused')]);
    expect(agent.operations.asked).toEqual([{ pause: 'racks', forMs: 7_200_000 }]);
    expect((await run(['pause', '--for', '2 hours'])).code).toBe(2);
    expect((await run(['resume'])).code).toBe(0);
    expect((await run(['resume'])).code).toBe(3);
  });

  test('safe-to-stop prints its reasons when it refuses', async () => {
    expect((await run(['safe-to-stop'])).code).toBe(0);
    expect((await run(['safe-to-stop', '--reserve'])).out).toContain('nobody else for 60 s');
    agent.operations.safety = { safe: true, reserved: false, reasons: [] };
    expect((await run(['safe-to-stop', '--reserve'])).out).toBe('this node may stop\n');
    const reasons = [{ code: 'quorum', detail: '1 of 3 voters would be left' }];
    agent.operations.safety = { safe: false, reasons };
    const no = await run(['safe-to-stop', '--json']);
    expect([no.code, JSON.parse(no.out).detail]).toEqual([
      9,
      expect.stringContaining('quorum: 1 of 3'),
    ]);
  });

  test('safe-to-stop on an agent that has not joined exits with code 9, and says why', async () => {
    agent.operations.safeToStop = async () => {
      throw new AgentError('unavailable', 'the agent has not joined: no peer answers');
    };
    const told = 'bellwether: the agent has not joined: no peer answers\n';
    for (const options of [[], ['--reserve'], ['--wait', '1h']])
      expect(await run(['safe-to-stop', ...options])).toMatchObject({ code: 9, err: told });
  });

  test('why and why-not explain an election, and refuse an unknown term', async () => {
    expect((await run(['why-not', 'worker-1'])).out).toContain(
      'worker-1 does not lead: the winner has a higher rank',
    );
    expect((await run(['why', 'leader'])).out).toContain('leads in term 3');
    expect((await run(['why', 'election', '9'])).code).toBe(3);
    expect((await run(['why', 'election', 'x'])).code).toBe(2);
  });
});

test('daemon ls tells why a daemon does not answer, not what it said before', async () => {
  const stopped = { mode: 'external', state: 'stopped', checkError: 'ECONNREFUSED' } as const;
  agent.fakeDaemons.one('ipfs').set({ ...runningView('ipfs'), ...stopped });
  agent.fakeDaemons.one('lotus').set(runningView('lotus'));
  const { out } = await run(['daemon', 'ls']);
  expect(out).toMatch(/^ipfs +external +stopped .* ECONNREFUSED$/m);
  expect(out).toMatch(/^lotus +managed +running .* version 1.0.0, 3 peers$/m);
});

describe('content', () => {
  test('a file goes in and comes back', async () => {
    const file = join(folder, 'a.bin');
    writeFileSync(file, Buffer.alloc(300_000, 7));
    const added = await run(['add', file, '--min', '1', '--json']);
    expect(added.code).toBe(0);
    const { cid, bytes, name } = JSON.parse(added.out);
    expect([bytes, name]).toEqual([300_000, 'a.bin']);
    const back = join(folder, 'back');
    expect((await run(['get', cid, '-o', back])).code).toBe(0);
    expect(readFileSync(back).equals(readFileSync(file))).toBe(true);
    const again = await run(['get', cid, '-o', back]);
    expect([again.code, again.err]).toEqual([1, expect.stringContaining('already exists')]);
  });

  test('add --wait asks an agent of 0.7 again while it has an older pin, none, or no answer', async () => {
    const page = await agent.status();
    agent.status = async () => ({ ...page, node: { ...page.node, version: '0.7.0' } });
    const file = join(folder, 'a.bin');
    writeFileSync(file, 'a');
    const { pin, freshness } = agent;
    const steps = [
      () => Promise.reject(new AgentError('not-found', 'no pin')),
      () => Promise.reject(new AgentError('unavailable', 'it starts')),
      async (cid: string) => ({ ...(await pin(cid)), min: 1, verified: 1 }),
      async (cid: string) => ({ ...(await pin(cid)), verified: 1 }),
      async (cid: string) => ({ ...(await pin(cid)), verified: 2 }),
    ];
    let asked = 0;
    agent.freshness = () => ({ ...freshness(), ...(asked < 3 ? { appliedIndex: 0 } : {}) });
    agent.pin = (cid) => steps[asked++]?.(cid) ?? pin(cid);
    const added = await run(['add', file, '--wait', '20', '--json']);
    expect([added.code, asked]).toEqual([0, 5]);
    expect(JSON.parse(added.out)).toMatchObject({ min: 2, verified: 2 });
    agent.pin = () => Promise.reject(new AgentError('not-found', 'no pin'));
    const removed = await run(['add', file, '--wait', '20']);
    expect([removed.code, removed.err]).toEqual([3, expect.stringContaining('no pin')]);
    agent.stored.clear();
    expect((await run(['add', file, '--wait', 'soon'])).code).toBe(2);
    expect(agent.stored.size).toBe(0);
  });

  test("without a leader's report, the number of copies is unknown, and not zero", async () => {
    const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
    expect((await run(['pin', 'add', cid, '--name', 'a'])).code).toBe(0);
    const { pin } = agent;
    agent.pin = async (asked) => ({ ...(await pin(asked)), verified: null });
    expect((await run(['pin', 'status', cid])).out).toContain('verified copies: ? (2 to 3 wanted)');
  });

  test('a folder goes in and comes back, links are left out', async () => {
    const tree = join(folder, 'tree');
    mkdirSync(join(tree, 'sub/empty'), { recursive: true });
    writeFileSync(join(tree, 'sub/one.txt'), 'one');
    writeFileSync(join(tree, 'two.txt'), 'two');
    symlinkSync('/etc/passwd', join(tree, 'link'));
    const added = await run(['add', tree, '--json']);
    expect(added.err).toContain('left out link');
    const { cid, files } = JSON.parse(added.out);
    expect(files).toBe(2);
    const back = join(folder, 'back');
    expect((await run(['get', cid, '-o', back])).code).toBe(0);
    expect(readFileSync(join(back, 'sub/one.txt'), 'utf8')).toBe('one');
    const one = join(folder, 'one');
    expect((await run(['get', `/ipfs/${cid}/sub/one.txt`, '-o', one])).code).toBe(0);
    expect(readFileSync(one, 'utf8')).toBe('one');
  });

  test('a missing file, pin or entry gives exit code 3', async () => {
    const missing = await run(['add', join(folder, 'nowhere')]);
    expect([missing.code, missing.err]).toEqual([
      3,
      `bellwether: ${join(folder, 'nowhere')}: no such file or folder\n`,
    ]);
    const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
    expect((await run(['get', cid, '-o', join(folder, 'x')])).code).toBe(3);
    expect((await run(['pin', 'status', cid])).code).toBe(3);
    expect((await run(['index', 'get', 'embeddings', 'k'])).code).toBe(3);
  });
});

test('pins: add, ls, status, rm', async () => {
  const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
  const added = await run(['pin', 'add', cid, '--name', 'doc', '--min', '1', '--max', '2']);
  expect(added.out).toBe(
    `pinned ${cid}, version 2, queued\n` +
      'no copy yet (1 to 2 wanted): the nodes ask members, their kubos and content.gateways, ' +
      'and with ipfsNetwork.fetch the IPFS network; --wait shows progress\n',
  );
  expect((await run(['pin', 'ls'])).out).toContain('0 (1 to 2 wanted)');
  expect((await run(['pin', 'status', cid])).out).toContain('doc');
  expect(JSON.parse((await run(['pin', 'ls', '--json'])).out)).toHaveLength(1);
  expect((await run(['pin', 'rm', cid])).code).toBe(0);
  expect((await run(['pin', 'rm', cid])).code).toBe(3);
  await run(['pin', 'add', cid]);
  expect((await run(['pin', 'rm', cid, '--confirm-many'])).code).toBe(0);
  expect(agent.proposals.at(-1)?.command).toEqual({ type: 'pin.rm', cid, expectedVersion: 4 });
});

test('pins: an answer from an old catalog, or one of unknown age, has a warning', async () => {
  const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
  await run(['pin', 'add', cid]);
  const { freshness } = agent;
  Object.assign(agent, { confirm: async () => false });
  const told = async (staleMs: number | null) => {
    agent.freshness = () => ({ ...freshness(), staleMs });
    const listed = await run(['pin', 'ls', '--json', '--stale']);
    const one = await run(['pin', 'status', cid]);
    expect([listed.code, one.code, JSON.parse(listed.out).length]).toEqual([0, 0, 1]);
    expect(one.err).toBe(listed.err);
    return listed.err;
  };
  expect(await told(200)).toBe('');
  expect(await told(3 * 86_400_000)).toMatch(/^bellwether: .* as of 72 h ago.*\n$/);
  expect(await told(null)).toMatch(/^bellwether: .* age unknown.*\n$/);
});

test('pins: labels and an end are set, shown, kept and taken away', async () => {
  const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
  const add = (...options: string[]) => run(['pin', 'add', cid, ...options]);
  const shown = async () => (await run(['pin', 'status', cid])).out;
  await add('--label', 'team=a', '--label', 'note=b=c', '--expire-in', '30d');
  await add('--min', '1');
  expect(await shown()).toMatch(/\nlabels note=b=c, team=a\nends \d{4}-.*Z\n/);
  await add('--label', 'team=b', '--expire-in', 'never');
  expect(await shown()).toContain('\nlabels team=b\n\n');
});

test('pins: pinning a CID that has an expiry says that it expires', async () => {
  const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
  await run(['pin', 'add', cid, '--expire-in', '30d']);
  expect((await run(['pin', 'add', cid])).out).toMatch(
    /^pinned .*\nthe pin expires at \d{4}-.*Z; use --expire-in never to keep it\n/,
  );
  const { out } = await run(['pin', 'add', cid, '--json']);
  expect(JSON.parse(out)).toMatchObject({ version: 4, expiresAt: expect.any(String), verified: 0 });
  const stays = await run(['pin', 'add', cid, '--expire-in', 'never', '--json']);
  expect(JSON.parse(stays.out)).toMatchObject({ version: 5, expiresAt: null });
});

test("pins: a duration counts by the cluster's clocks, not by the caller's", async () => {
  const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
  agent.clusterWallMs = () => Date.parse('2199-01-01T00:00:00Z');
  const { out } = await run(['pin', 'add', cid, '--expire-in', '12h', '--json']);
  expect(JSON.parse(out)).toMatchObject({ expiresAt: '2199-01-01T12:00:00.000Z' });
});

test("pins: a new pin is reported even if its status can't be read", async () => {
  const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
  agent.pin = () => Promise.reject(new AgentError('internal', 'a broken catalog'));
  expect(await run(['pin', 'add', cid])).toMatchObject({
    code: 0,
    out: `pinned ${cid}, version 2, queued\n`,
  });
});

describe('index', () => {
  test('put, get, ls, cas, rm', async () => {
    const put = await run(['index', 'put', 'embeddings', 'a/b', '{"x":1}', '--json']);
    expect(JSON.parse(put.out)).toMatchObject({ key: 'a/b', version: 2 });
    expect((await run(['index', 'get', 'embeddings', 'a/b'])).out).toContain('"x": 1');
    const listed = await run(['index', 'ls', 'embeddings', '--prefix', 'a', '--linearizable']);
    expect(listed.out).toContain('a/b');
    expect((await run(['index', 'cas', 'embeddings', 'a/b', '2', '{"x":2}'])).code).toBe(0);
    const stale = await run(['index', 'cas', 'embeddings', 'a/b', '2', '{"x":3}']);
    expect([stale.code, stale.err]).toEqual([4, 'bellwether: embeddings a/b is at version 3\n']);
    expect((await run(['index', 'rm', 'embeddings', 'a/b', '--if-version', '2'])).code).toBe(4);
    expect((await run(['index', 'rm', 'embeddings', 'a/b', '--if-version', '3'])).code).toBe(0);
  });

  /** Puts the entry right after somebody has seen what was there before. */
  function putAfterNextLook(value: string): void {
    const { query } = agent;
    agent.query = async (...asked) => {
      agent.query = query;
      const seen = await query(...asked);
      await run(['index', 'put', 'embeddings', 'k', value]);
      return seen;
    };
  }

  test('get waits until an entry exists, or has another version', async () => {
    const get = ['index', 'get', 'embeddings', 'k'];
    putAfterNextLook('{"x":1}');
    const made = await run([...get, '--wait']);
    expect([made.code, made.out]).toEqual([0, expect.stringContaining('\nversion 2 ')]);
    putAfterNextLook('{"x":2}');
    const changed = await run([...get, '--unless-version', '2', '--json']);
    expect([changed.code, JSON.parse(changed.out)]).toMatchObject([0, { version: 3 }]);
    expect((await run([...get, '--unless-version', '2', '--wait', '1h'])).code).toBe(0);
    await run(['index', 'rm', 'embeddings', 'k']);
    expect((await run([...get, '--unless-version', '3'])).code).toBe(3);
  });

  test('get exits with 9 if no other version came in time, and with 3 if no entry did', async () => {
    const { freshness } = agent;
    const now = performance.now.bind(performance);
    let passedMs = 0;
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + passedMs);
    // An hour has passed as soon as somebody waits for news.
    agent.freshness = () => {
      passedMs += 3_600_000;
      return freshness();
    };
    try {
      const get = ['index', 'get', 'embeddings', 'k', '--wait', '1h'];
      expect((await run(get)).code).toBe(3);
      await run(['index', 'put', 'embeddings', 'k', '{}']);
      const same = await run([...get, '--unless-version', '2']);
      expect([same.code, same.err]).toEqual([9, expect.stringContaining('other than 2')]);
    } finally {
      clock.mockRestore();
    }
  });

  test('an unknown outcome is asked for again under the same key, so it happens once', async () => {
    agent.failNext = new AgentError('outcome-unknown', 'who knows');
    expect((await run(['index', 'put', 'embeddings', 'k', '{}'])).code).toBe(0);
    const keys = agent.proposals.map(({ key }) => key);
    expect(keys).toHaveLength(2);
    expect(keys[0]).toBe(keys[1]);
  });

  test.each([
    ['pin add x --min few', /'--min <copies>' argument 'few' is invalid. It takes a whole number/],
    ['pin add x --label team', /'--label <key=value>' argument 'team' .* It takes KEY=VALUE/],
    ['pin add x --expire-in 1y', /'--expire-in <duration>' argument '1y' .*such as 90s or 30d/],
    ['add package.json --wait long', /'--wait \[duration\]' argument 'long' .*a duration/],
    ['index ls embeddings --limit all', /'--limit <count>' argument 'all' .*a whole number/],
    ['daemon logs ipfs -n 1e3', /'-n, --lines <count>' argument '1e3' .*a whole number/],
    ['drain --wait soon', /'--wait \[duration\]' argument 'soon' .*a duration such as 90s or 2h/],
    ['pause --for 1y', /'--for <duration>' argument '1y' .*a duration such as 90s or 2h/],
  ])('%s: option, value and what it takes are named', async (line, expected) => {
    const { code, err, out } = await run([...line.split(' '), '--json']);
    expect([code, err]).toEqual([2, expect.stringMatching(expected)]);
    expect(JSON.parse(out)).toMatchObject({ ok: false, code: 'usage', exit: 2 });
  });

  test.each([
    ['not JSON', ['index', 'put', 'embeddings', 'k', '{x'], 'not JSON'],
    ['a list', ['index', 'put', 'embeddings', 'k', '[1]'], 'body'],
    ['a long number', ['index', 'put', 'embeddings', 'k', '{"n":9007199254740993}'], 'body.n'],
    ['an unknown type', ['index', 'put', 'nope', 'k', '{}'], "'nope' is not valid here"],
    ['no number', ['index', 'cas', 'embeddings', 'k', 'two', '{}'], 'VERSION'],
    ['no file', ['index', 'put', 'embeddings', 'k', '@/nowhere'], '/nowhere: no such file'],
    ['no URL', ['status', '--url', 'nonsense'], '--url'],
    ['an unknown command', ['stauts'], 'status'],
    ['an unknown option', ['status', '--jsn'], '--json'],
    ['a missing argument', ['get'], 'cid'],
    ['no token file', ['status', '--token-file', '/nowhere'], 'token'],
    ['an unknown script', ['demo', '--script', 'x'], 'failover'],
  ])('%s is a usage mistake', async (_, argv, named) => {
    const { code, err } = await run(argv);
    expect([code, err]).toEqual([2, expect.stringContaining(named)]);
  });
});

test('a backup into a folder is refused before it is made', async () => {
  const { code, err } = await run(['backup', folder]);
  expect([code, err]).toEqual([2, expect.stringContaining(`${folder} is a folder: name the file`)]);
});

test('a backup goes into an ordinary file or nowhere: it is read back from there', async () => {
  const [pipe, link] = [join(folder, 'pipe'), join(folder, 'link')];
  execFileSync('mkfifo', [pipe]);
  symlinkSync(join(folder, 'elsewhere'), link);
  for (const file of ['-', pipe, link]) {
    const { code, err } = await run(['backup', file]);
    const told = expect.stringMatching(/: a backup is read back .* ordinary file.*cluster\.backup/);
    expect([file, code, err]).toEqual([file, 2, told]);
  }
  expect(readdirSync(folder).toSorted()).toEqual(['link', 'pipe']);
  expect(lstatSync(pipe).isFIFO()).toBe(true);
});

test.each([[['verify']], [['vrify', 'old.backup']]])(
  'backup %j makes no backup of that name',
  async (given) => {
    const { code, err } = await run(['backup', ...given]);
    expect([code, err]).toEqual([2, expect.stringContaining('It takes FILE')]);
  },
);

test("a backup that lacks some pins' blocks is kept, and its exit code asks for a repeat", async () => {
  const bytes = await lackingBackup(folder);
  agent.recovery.backup = async () => bytes;
  const file = join(folder, 'cluster.backup');
  const { code, out, err } = await run(['backup', file]);
  expect([code, err]).toEqual([9, expect.stringContaining('all blocks of 1 pin')]);
  expect(out).toContain('was read back undamaged, but lacks content');
  expect(out).toContain(`NOT in it: the blocks of 1 pin:\n  ${missingCid}`);
  const verified = await run(['backup', 'verify', file, '--json']);
  expect(verified.code).toBe(0);
  expect(JSON.parse(verified.out)).toMatchObject({
    pinsMissing: { count: 1, first: [missingCid] },
  });
  // The next night: what was there before may be the only place with those blocks.
  writeFileSync(file, 'the backup of last night');
  agent.recovery.backup = async () => lackingBackup(folder);
  const next = await run(['backup', file, '--with-blocks']);
  expect([next.code, next.err]).toEqual([9, expect.stringContaining(`${file} stays as it was`)]);
  expect(readFileSync(file, 'utf8')).toBe('the backup of last night');
  expect((await run(['backup', 'verify', `${file}.incomplete`])).code).toBe(0);
  // One that lacked the same is worth no more, and an empty file nothing.
  for (const earlier of [readFileSync(`${file}.incomplete`), '']) {
    writeFileSync(file, earlier);
    const again = await run(['backup', file, '--with-blocks']);
    expect([again.code, again.err]).toEqual([9, expect.not.stringContaining('stays')]);
  }
});

test('two backups to one file at once are both whole', async () => {
  const file = join(folder, 'cluster.backup');
  const others: ReturnType<typeof run>[] = [];
  agent.recovery.backup = async () =>
    (async function* () {
      const bytes = readFileSync(sample);
      yield bytes.subarray(0, 100);
      if (others.length === 0) others.push(run(['backup', file]));
      yield bytes.subarray(100);
    })();
  const first = await run(['backup', file]);
  const codes = (await Promise.all(others)).map(({ code }) => code);
  expect([first.code, ...codes]).toEqual([0, 0]);
  expect(readdirSync(folder).filter((name) => name.endsWith('.part'))).toEqual([]);
  expect((await run(['backup', 'verify', file])).code).toBe(0);
});

test('recover tells of each voter whether it answers, and whether it can vote', async () => {
  const voter = { peerId: 'p', answers: true, error: null };
  agent.recovery.plan = async () => ({
    name: 'm1',
    epoch: 1,
    epochId: 'e'.repeat(32),
    lastIndex: 9,
    commitIndex: 9,
    voters: [
      { ...voter, name: 'm1' },
      { ...voter, name: 'm2', error: "can't vote: store-failed" },
      { ...voter, name: 'w1', answers: false, error: 'no link' },
    ],
    quorum: false,
    lostMembers: [],
    pinsOnlyOnLost: { count: 0, first: [] },
    warnings: [],
  });
  const { err } = await run(['recover', '--force-new-epoch', '--yes-old-epoch', '7']);
  expect(err).toContain(
    "m1: answers\n  m2: answers, but can't vote: store-failed\n  w1: lost (no link)\n",
  );
});

describe('exit codes', () => {
  test.each(Object.keys(problemKinds) as ErrorCode[])('a refusal with %s', async (code) => {
    agent.propose = async () => {
      throw new AgentError(code, 'told so');
    };
    const { code: exit, err } = await run(['index', 'put', 'embeddings', 'k', '{}']);
    expect(exit).toBe(exitCodeOf(code));
    expect(err.split('\n')).toHaveLength(2);
    expect(err).toMatch(/^bellwether: /);
  });

  test('exit codes are 8 without an agent, 6 for a wrong token and 0 for help', async () => {
    const none = await run(['status', '--url', 'http://127.0.0.1:1']);
    expect([none.code, none.err]).toEqual([8, expect.stringContaining('no agent answers')]);
    const put = ['index', 'put', 'embeddings', 'k', '{}'];
    expect((await run([...put, '--token', 'wrong'])).code).toBe(6);
    const refused = await run(put, { BELLWETHER_TOKEN: '', BELLWETHER_DATA: folder });
    expect(refused.code).toBe(6);
    expect(refused.err).toContain('--data FOLDER');
    expect((await run(['--help'])).code).toBe(0);
    expect((await run(['--version'])).code).toBe(0);
  });

  test('docs/cli.md lists every one of them', () => {
    const docs = readFileSync(new URL('../../../docs/cli.md', import.meta.url), 'utf8');
    for (const [name, code] of Object.entries(exitCodes))
      expect(docs, name).toMatch(new RegExp(`\\| ${code} \\| ${name} \\|`));
  });
});

test('the token comes from where it was named, then the environment, then the data folder', async () => {
  writeFileSync(join(folder, 'http.token'), `${token}\n`);
  const put = ['index', 'put', 'embeddings', 'k', '{}'];
  const none = { BELLWETHER_TOKEN: '' };
  expect((await run([...put, '--data', folder], none)).code).toBe(0);
  expect((await run([...put, '--token-file', join(folder, 'http.token')], none)).code).toBe(0);
  expect((await run(put, { ...none, BELLWETHER_DATA: folder })).code).toBe(0);
  expect((await run([...put, '--token', token], { BELLWETHER_TOKEN: 'wrong' })).code).toBe(0);
});

test('a token may end with a newline, as files and secrets do; an empty one is none', async () => {
  writeFileSync(join(folder, 'http.token'), `${token}\n`);
  const put = ['index', 'put', 'embeddings', 'k', '{}'];
  expect(await run(put, { BELLWETHER_TOKEN: `${token}\n` })).toMatchObject({ code: 0, err: '' });
  expect((await run([...put, '--token', `${token}\r\n`])).code).toBe(0);
  expect((await run([...put, '--token', ''])).code).toBe(0);
  expect((await run(put, { BELLWETHER_TOKEN: '\n', BELLWETHER_DATA: folder })).code).toBe(0);
});

test("this machine's token is not sent to another server, and the refusal says so", async () => {
  writeFileSync(join(folder, 'http.token'), `${token}\n`);
  const sent: (string | undefined)[] = [];
  const stranger = createServer((request, reply) => {
    sent.push(request.headers.authorization);
    reply.writeHead(401).end('{"code":"unauthorized","detail":"no token was sent"}');
  });
  stranger.listen(0, '127.0.0.1');
  await once(stranger, 'listening');
  // It leads here, but is neither loopback nor the address of an interface.
  const there = `http://0.0.0.0:${(stranger.address() as AddressInfo).port}`;
  const own = { BELLWETHER_TOKEN: '', BELLWETHER_DATA: folder };
  try {
    const byOption = await run(['status', '--url', there], own);
    expect([byOption.code, byOption.err]).toEqual([
      6,
      expect.stringMatching(/0\.0\.0\.0 is none: name the right one by --token, /),
    ]);
    await run(['status'], { ...own, BELLWETHER_URL: there });
    expect(sent).toEqual([undefined, undefined]);
    await run(['status', '--url', there, '--data', folder], own);
    await run(['status', '--url', there], { ...own, BELLWETHER_TOKEN: 'named' });
    expect(sent.slice(2)).toEqual([`Bearer ${token}`, 'Bearer named']);
  } finally {
    stranger.close();
  }
});
