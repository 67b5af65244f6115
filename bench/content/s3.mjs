// The S3 ports of three agents and of three Garage nodes in turn, each with two synced copies: small
// puts and gets, a multipart upload, a download, the listing of a large bucket, small puts beside
// an upload, and slow readers. Payloads are not signed.
// --count is the size of that bucket, and scales the other loads. --only takes some of the loads.
// --release COMMIT adds agents of that commit, and compares their rates and CPU time.
import { hash, randomBytes, randomInt } from 'node:crypto';
import { createCluster, freePorts } from '../../test/e2e/cluster.ts';
import { send } from '../../test/e2e/requests.ts';
import { xmlTexts } from '../../test/e2e/s3-requests.ts';
import { startGarageNodes } from '../../test/s3/garage.ts';
import { programOfCommit } from '../../test/upgrade/releases.ts';
import { cpuSecondsOf, peakMegabytesOf } from '../harness/cpu-time.mjs';
import { median, pairedRow, rounded, row } from '../harness/figures.mjs';
import { createS3Pool } from '../harness/s3-pool.mjs';
import { inLanes } from '../pins/pins-load.mjs';
import { putsBeside, readSlowly } from './s3-crowds.mjs';

export const peers = ['garage'];

const listedUsual = 100_000;
const megabytesMax = 500;
const warmUpRounds = 2;
const usualParts = { partBytes: 16_000_000, lanes: 4 };
const boto3Parts = { partBytes: 8 * 2 ** 20, lanes: 10 };
const names = ['master-1', 'master-2', 'worker-1'];
const freshName = () => randomBytes(4).toString('hex');

async function startAgents(commit) {
  const ports = await freePorts(names.length);
  const cluster = await createCluster({
    names,
    ...(commit && { program: programOfCommit(commit) }),
    logLevel: 'warn',
    endsWithParent: true,
    configOf: (name) => ({
      replication: { min: 2, max: 2 },
      s3: { port: ports[names.indexOf(name)] },
    }),
  });
  cluster.startAll();
  await cluster.voters(names.length);
  const leader = await cluster.leader();
  const api = { url: cluster.node(leader).url, token: cluster.token(leader) };
  const { json: key } = await send(api, 'POST /v1/api-tokens', {
    body: { scope: 'write', s3: true },
  });
  return {
    name: commit ?? 'Bellwether',
    s3: { url: `http://127.0.0.1:${ports[names.indexOf(leader)]}`, key },
    processes: cluster.nodes.map(({ pid }) => ({ pid: pid() })),
    async end() {
      // Only an agent that is not killed writes its profile.
      if (process.env.NODE_OPTIONS)
        await Promise.all(names.map((name) => cluster.signal(name, 'SIGTERM')));
      await cluster.stop();
    },
  };
}

const puts = (clients, count) => async (s3) => {
  const folder = freshName();
  return async () => {
    await inLanes(count, clients, (n) => s3(`PUT /small/${folder}/${n}`, randomBytes(1000)));
    return count;
  };
};

const gets = (count, objects) => async (s3) => {
  const bodies = Array.from({ length: Math.min(count, objects) }, () => randomBytes(1000));
  const folder = freshName();
  await inLanes(bodies.length, 256, (n) => s3(`PUT /small/${folder}/${n}`, bodies[n]));
  return async () => {
    await inLanes(count, 16, async (n) => {
      const { bytes } = await s3(`GET /small/${folder}/${n % bodies.length}`);
      if (!bytes.equals(bodies[n % bodies.length])) throw new Error('a get gave other bytes');
    });
    return count;
  };
};

const multipart = (bytes, how) => async (s3) => {
  const { partBytes, lanes } = how ?? usualParts;
  const parts = Array.from({ length: Math.ceil(bytes / partBytes) }, () => randomBytes(partBytes));
  const path = `/large/${freshName()}`;
  return async () => {
    const upload = `${path}?uploadId=${xmlTexts(await s3(`POST ${path}?uploads`), 'UploadId')}`;
    const listed = [];
    await inLanes(parts.length, lanes, async (n) => {
      const { headers } = await s3(`PUT ${upload}&partNumber=${n + 1}`, parts[n]);
      listed[n] = `<Part><PartNumber>${n + 1}</PartNumber><ETag>${headers.etag}</ETag></Part>`;
    });
    await s3(
      `POST ${upload}`,
      `<CompleteMultipartUpload>${listed.join('')}</CompleteMultipartUpload>`,
    );
    const last = await s3(`GET ${path}?partNumber=${parts.length}`);
    if (hash('md5', last.bytes) !== hash('md5', parts.at(-1)))
      throw new Error('a part has changed');
    return (parts.length * partBytes) / 1e6;
  };
};

const downloads = (count) => async (s3) => {
  const body = randomBytes(20e6);
  const path = `/large/${freshName()}`;
  await s3(`PUT ${path}`, body);
  return async () => {
    for (let n = 0; n < count; n++)
      if (!(await s3(`GET ${path}`)).bytes.equals(body)) throw new Error('a get gave other bytes');
    return (count * body.length) / 1e6;
  };
};

/** The objects lie in 100 folders. One client overwrites them during the listing. */
function listing(count) {
  const filled = new Set();
  const put = (s3, n) => s3(`PUT /many/${Math.floor((100 * n) / count)}/${n}`, freshName());

  async function list(s3) {
    let keys = 0;
    for (let token = ''; token !== undefined;) {
      const from = token && `continuation-token=${encodeURIComponent(token)}&`;
      const page = await s3(`GET /many?${from}list-type=2`);
      keys += Number(xmlTexts(page, 'KeyCount'));
      [token] = xmlTexts(page, 'NextContinuationToken');
    }
    if (keys !== count) throw new Error(`the listing has ${keys} keys`);
  }

  async function overwrite(s3, signal) {
    while (!signal.aborted) await put(s3, randomInt(count));
  }

  return async (s3) => {
    if (!filled.has(s3)) await inLanes(count, 256, (n) => put(s3, n));
    filled.add(s3);
    return async () => {
      const listed = new AbortController();
      await Promise.all([list(s3).finally(() => listed.abort()), overwrite(s3, listed.signal)]);
      return count;
    };
  };
}

/** `share` is the wanted part of Garage's rate. `prepare` returns the work that is timed. */
function loadsOf(listed, scaled) {
  const load = (id, what, unit, share, prepare) => ({ id, what, unit, share, prepare });
  return [
    load('puts', '1 kB puts, 64 clients', '1/s', 1, puts(64, scaled(3000))),
    load('puts', '1 kB puts, 4 clients', '1/s', 0.6, puts(4, scaled(600))),
    load('puts', '1 kB puts, 1 client', '1/s', 1.2, puts(1, scaled(150))),
    load('gets', '1 kB gets of 500 objects, 16 clients', '1/s', 0.7, gets(scaled(10_000), 500)),
    load('first-gets', 'the same, each object once', '1/s', 0.7, gets(scaled(3000), Infinity)),
    load('multipart', `multipart upload of ${scaled(1000)} MB`, 'MB/s', 1, multipart(scaled(1e9))),
    load('downloads', '20 MB gets, 1 client', 'MB/s', 0.5, downloads(scaled(20))),
    load('listing', `listing of ${listed} objects under writes`, '1/s', 1, listing(listed)),
  ];
}

async function measure(system, { what, unit, prepare }, say) {
  const work = await prepare(system.pool.send);
  const cpuSeconds = () => system.processes.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
  const cpuBefore = cpuSeconds();
  const begunMs = performance.now();
  const done = await work();
  const rate = (1000 * done) / (performance.now() - begunMs);
  const cpuMs = rounded((1000 * (cpuSeconds() - cpuBefore)) / done, 2);
  const peak = rounded(Math.max(...system.processes.map(peakMegabytesOf)), 0);
  const costs = `${cpuMs} ms of CPU each, at most ${peak} MB so far`;
  say(`${what}, ${system.name}: ${rounded(rate, 0)} ${unit}, ${costs}`);
  return { rate, cpuMs };
}

/** The median over the rounds of the longest put, beside each other system. */
async function mixedRows(systems, { bytes, rounds, say }) {
  const what = `longest 1 kB put beside an upload of ${bytes / 1e6} MB`;
  const longest = systems.map(() => []);
  for (let round = 1; round <= rounds; round++)
    for (const [at, { name, pool }] of systems.entries()) {
      const timesMs = await putsBeside(pool.send, await multipart(bytes, boto3Parts)(pool.send));
      longest[at].push(Math.max(...timesMs));
      const usual = `${timesMs.length} puts with a median of ${rounded(median(timesMs))} ms`;
      say(`${what}, ${name}: ${rounded(longest[at].at(-1))} ms, of ${usual}`);
    }
  const [ours, ...others] = longest.map(median);
  const own = { what, unit: 'ms', ours, digits: 0 };
  if (others.length === 0) return [row(own)];
  return others.map((peer, at) => row({ ...own, peer, peerName: systems[at + 1].name }));
}

/** It runs once, and only on our agents, because it takes 200 s. */
async function slowRows(system, crowd) {
  const { served, timesMs } = await readSlowly(system, crowd);
  const what = `of ${crowd.readers} readers at 100 kB/s, got their ${crowd.bytes / 1e6} MB`;
  const rows = [
    row({ what, unit: 'readers', ours: served }),
    row({ what: 'median get beside them', unit: 'ms', ours: median(timesMs) }),
    row({ what: 'longest get beside them', unit: 'ms', ours: Math.max(...timesMs) }),
  ];
  return { rows, ok: served === crowd.readers };
}

function releaseRows({ what, unit }, ours, theirs, peerName) {
  const pairsOf = (figure) => ours.map((own, i) => [own[figure], theirs[i][figure]]);
  return [
    pairedRow({ what, unit, pairs: pairsOf('rate'), peerName, digits: 0 }),
    pairedRow({
      what: 'CPU time of each',
      unit: 'ms',
      pairs: pairsOf('cpuMs'),
      peerName,
      digits: 2,
    }),
  ];
}

export async function run({ count = listedUsual, only, peer, release, rounds, say }) {
  const systems = [];
  try {
    const starts = [startAgents, peer && startGarageNodes, release && (() => startAgents(release))];
    for (const start of starts.filter(Boolean)) {
      const system = await start();
      systems.push({ ...system, pool: createS3Pool(system.s3) });
      for (const bucket of ['small', 'large', 'many'])
        await systems.at(-1).pool.send(`PUT /${bucket}`);
    }
    const scaled = (usual) => Math.ceil(Math.min(1, count / listedUsual) * usual);
    const isChosen = (id) => only?.split(',').includes(id) ?? true;
    const loads = loadsOf(Number(count), scaled).filter(({ id }) => isChosen(id));
    const rows = [];
    let ok = true;
    if (isChosen('slow-readers')) {
      const slow = await slowRows(systems[0], { readers: scaled(200), bytes: scaled(20e6) });
      rows.push(...slow.rows);
      ok &&= slow.ok;
    }
    for (const load of loads) {
      const results = systems.map(() => []);
      // Two builds are compared warm. Their first rounds would compare V8's compiling.
      const firstRound = release ? 1 - warmUpRounds : 1;
      for (let round = firstRound; round <= rounds; round++)
        for (const system of round % 2 === 0 ? systems.toReversed() : systems) {
          const result = await measure(system, load, say);
          if (round >= 1) results[systems.indexOf(system)].push(result);
        }
      const medianAt = (at, figure) => median(results.at(at).map((result) => result[figure]));
      const ours = medianAt(0, 'rate');
      const theirs = peer ? medianAt(1, 'rate') : null;
      if (peer) ok &&= ours >= load.share * theirs;
      rows.push(row({ ...load, ours, peer: theirs, peerName: 'Garage', digits: 0 }));
      if (release) rows.push(...releaseRows(load, results[0], results.at(-1), release));
    }
    if (isChosen('mixed'))
      rows.push(...(await mixedRows(systems, { bytes: scaled(200e6), rounds, say })));
    const peak = Math.max(...systems[0].processes.map(peakMegabytesOf));
    rows.push(row({ what: 'peak memory of an agent', unit: 'MB', ours: peak, digits: 0 }));
    ok &&= peak < megabytesMax;
    const shares = loads.map(({ share }) => share).join(', ');
    const limits = peer
      ? `the limits: ${shares} of Garage's rates, and ${megabytesMax} MB.`
      : `the limit of ${megabytesMax} MB. No rate was compared with Garage's.`;
    const profileText = `${ok ? 'Within' : 'Outside'} ${limits}`;
    return { rows, rounds, ok, profileText };
  } finally {
    for (const { pool, end } of systems) await pool.end().then(end);
  }
}

export const isPeerOptional = true;
