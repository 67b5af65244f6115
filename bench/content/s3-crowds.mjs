// The loads of `bench s3` in which some clients could hold up others.
import { createHash, hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { signS3 } from '../../test/e2e/s3-requests.ts';

const slowBytesPerMs = 100;
const getEveryMs = 250;
/** Neighbouring readers take different objects, so that they share no fetch. */
const objects = 8;

/** Repeats `request` until `work` ends, and returns the time of each. */
async function timesBeside(work, request, pauseMs = 0) {
  const timesMs = [];
  const ended = new AbortController();
  async function repeat() {
    while (!ended.signal.aborted) {
      const begunMs = performance.now();
      await request(timesMs.length);
      timesMs.push(performance.now() - begunMs);
      await sleep(pauseMs);
    }
  }
  await Promise.all([work.finally(() => ended.abort()), repeat()]);
  return timesMs;
}

/** The times of 1 kB puts into the bucket of the upload. */
export function putsBeside(s3, upload) {
  const folder = randomBytes(4).toString('hex');
  return timesBeside(upload(), (n) => s3(`PUT /large/${folder}/${n}`, randomBytes(1000)));
}

async function digestOfSlowRead(target, path) {
  const { headers } = signS3(target, `GET ${path}`, { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' });
  const [response] = await once(get(target.url + path, { headers, agent: false }), 'response');
  const digest = createHash('sha1');
  let dueMs = performance.now();
  for await (const chunk of response) {
    digest.update(chunk);
    dueMs += chunk.length / slowBytesPerMs;
    await sleep(Math.max(0, dueMs - performance.now()));
  }
  return digest.digest('hex');
}

/** Counts the readers at 100 kB/s that get their object, and times gets of 1 kB and 3 MB. */
export async function readSlowly({ s3: target, pool }, { readers, bytes }) {
  const digests = [];
  for (let n = 0; n < Math.min(objects, readers); n++) {
    const body = randomBytes(bytes);
    digests.push(hash('sha1', body));
    await pool.send(`PUT /large/slow/${n}`, body);
  }
  await pool.send('PUT /large/slow/1kB', randomBytes(1000));
  await pool.send('PUT /large/slow/3MB', randomBytes(3e6));
  const isServed = async (n) => (await digestOfSlowRead(target, `/large/slow/${n}`)) === digests[n];
  const reading = Promise.allSettled(
    Array.from({ length: readers }, (_, n) => isServed(n % objects)),
  );
  const getOther = (n) => pool.send(`GET /large/slow/${n % 8 === 7 ? '3MB' : '1kB'}`);
  const timesMs = await timesBeside(reading, getOther, getEveryMs);
  return { served: (await reading).filter(({ value }) => value).length, timesMs };
}
