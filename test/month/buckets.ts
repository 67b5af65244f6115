/** The users of the buckets. Each keeps about as many objects as it began with, and knows them. */
import { randomBytes } from 'node:crypto';
import { expect } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { type S3Answer, xmlTexts } from '../e2e/s3-requests.ts';
import { type MonthCluster, master } from './cluster.ts';

const objectsAtFirst = 12;

export function createBucket({ s3 }: MonthCluster, name: string, seed: number) {
  const prng = createPrng(seed);
  /** The oldest first. */
  const objects = new Map<string, Buffer>();
  let keys = 0;
  let writes = 0;

  /** Nothing is repeated, as a client library would do. */
  async function write(node: string, request: string, body?: Buffer): Promise<S3Answer> {
    const answer = await s3(node, request, body);
    expect.soft(answer.ok, `${request} on ${node}: ${answer.text}`).toBe(true);
    writes += 1;
    return answer;
  }

  /** A store keeps a text as a row, and the other objects as files. */
  async function put(node: string, key: string): Promise<void> {
    const text = `Report ${writes} of ${name}. `.repeat(40);
    const body = key.endsWith('.txt') ? Buffer.from(text) : randomBytes(20_000);
    if ((await write(node, `PUT /${name}/${key}`, body)).ok) objects.set(key, body);
  }

  function add(node: string): Promise<void> {
    keys += 1;
    return put(node, `${Math.floor(keys / 8)}/${keys}.${keys % 4 === 0 ? 'bin' : 'txt'}`);
  }

  async function change(node: string): Promise<void> {
    const [oldest = ''] = objects.keys();
    if (prng.chance(1 / 3)) await put(node, prng.pick([...objects.keys()]));
    else if (objects.size <= objectsAtFirst) await add(node);
    else if ((await write(node, `DELETE /${name}/${oldest}`)).ok) objects.delete(oldest);
  }

  async function create(): Promise<void> {
    await write(master, `PUT /${name}`);
    await Promise.all(Array.from({ length: objectsAtFirst }, () => add(master)));
  }

  async function abandonUpload(): Promise<void> {
    const path = `/${name}/abandoned`;
    const id = xmlTexts(await write(master, `POST ${path}?uploads`), 'UploadId');
    await write(master, `PUT ${path}?uploadId=${id}&partNumber=1`, randomBytes(100_000));
  }

  async function expectObjects(node: string): Promise<void> {
    const listed = xmlTexts(await s3(node, `GET /${name}?list-type=2`), 'Key');
    expect(listed, `${name} on ${node}`).toEqual([...objects.keys()].sort());
    for (const [key, body] of objects) {
      const { bytes, status } = await s3(node, `GET /${name}/${key}`);
      expect(bytes.equals(body), `${name}/${key} on ${node}: ${status}`).toBe(true);
    }
  }

  return { name, create, change, abandonUpload, expectObjects, writes: () => writes };
}
