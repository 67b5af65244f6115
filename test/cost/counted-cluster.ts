/** Three voters whose steps are counted, and the operations whose cost is of interest. */
import { type ClusterOptions, createCluster, freePorts } from '../e2e/cluster.ts';
import { type Answer, send } from '../e2e/requests.ts';
import { type S3Key, sendS3 } from '../e2e/s3-requests.ts';
import { createCounters } from './counters.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const listedObjects = 1000;
const fillingClients = 100;

async function succeeds(answering: Promise<Answer>): Promise<Answer> {
  const answer = await answering;
  if (answer.status >= 300) throw new Error(`${answer.status}: ${answer.text}`);
  return answer;
}

export async function createCountedCluster(options: Partial<ClusterOptions> = {}) {
  const counters = createCounters();
  const ports = await freePorts(names.length);
  const cluster = await createCluster({
    names,
    logLevel: 'warn',
    endsWithParent: true,
    env: counters.env,
    configOf: (name) => ({
      index: { enabled: false },
      replication: { min: 2, max: 2 },
      s3: { port: ports[names.indexOf(name)] },
    }),
    ...options,
  });
  const apiOf = (name: string) => ({ url: cluster.node(name).url, token: cluster.token(name) });
  let serial = 0;
  const newFile = () => Buffer.alloc(1000, `${++serial} `);
  const writeAt = (name: string) =>
    succeeds(send(apiOf(name), `PUT /v1/index/knowledge_graph/${++serial}`, { body: { serial } }));

  /** Returns the operations, which go to the leader. */
  async function start() {
    cluster.startAll();
    await cluster.voters(names.length);
    const leader = await cluster.leader();
    const api = apiOf(leader);
    const rights = { scope: 'write', s3: true };
    const { json: key } = await succeeds(send(api, 'POST /v1/api-tokens', { body: rights }));
    const target = {
      url: `http://127.0.0.1:${ports[names.indexOf(leader)]}`,
      key: key as unknown as S3Key,
    };
    const s3 = (request: string, body?: Buffer) =>
      succeeds(sendS3(target, request, body && { body }));
    await s3('PUT /bucket');
    const fill = async (_: unknown, first: number) => {
      for (let n = first; n < listedObjects; n += fillingClients)
        await s3(`PUT /bucket/listed/${n}`, newFile());
    };
    await Promise.all(Array.from({ length: fillingClients }, fill));
    return {
      'a put': () => s3(`PUT /bucket/new/${++serial}`, newFile()),
      'a log write': () => writeAt(leader),
      'an add': () => succeeds(send(api, 'POST /v1/content?name=file', { body: newFile() })),
      'a get': () => s3(`GET /bucket/listed/${++serial % listedObjects}`),
      'a page of a listing': () => s3('GET /bucket?list-type=2&prefix=listed%2F'),
    };
  }

  return {
    cluster,
    start,
    writeAt,
    take: counters.take,
    stop: () => cluster.stop().finally(counters.remove),
  };
}
