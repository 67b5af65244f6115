// Garage as a store of objects in one bucket, for the benchmarks that compare adds and edits.
import { randomUUID } from 'node:crypto';
import { startGarageNodes } from '../../test/s3/garage.ts';
import { createS3Pool } from '../harness/s3-pool.mjs';

export async function startGarage() {
  const garage = await startGarageNodes();
  const pool = createS3Pool(garage.s3);
  const end = () => pool.end().then(garage.end);

  /** Returns the body, or null if the request was refused. */
  async function request(method, id, body) {
    const { ok, bytes } = await pool.attempt(`${method} /bench/${id}`, body);
    return ok ? [bytes] : null;
  }

  await pool.send('PUT /bench').catch((thrown) => end().then(() => Promise.reject(thrown)));
  return {
    ...garage,
    end,
    async add(bytes) {
      const id = randomUUID();
      return (await request('PUT', id, bytes)) && id;
    },
    read: (id) => request('GET', id),
  };
}
