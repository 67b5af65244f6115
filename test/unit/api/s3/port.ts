/** The S3 port of a test agent, on a real catalog and a real content engine. */
import { S3Client } from '@aws-sdk/client-s3';
import { afterAll, expect, onTestFinished } from 'vitest';
import { openS3Port } from '#api/s3/server.ts';
import type { TokenRequest } from '#cluster/access/api.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { gatewaySchema } from '#cluster/config/gateway-schema.ts';
import { type S3Sending, sendS3, xmlTexts } from '../../../e2e/s3-requests.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { createTestAgent, useEngine } from '../http/test-agent.ts';

export async function useS3Ports() {
  const place = await createEnginePlace();
  afterAll(() => place.close());
  const { engine } = await place.openHere('s3');

  /** It has the bucket `home`. */
  return async (gateway = {}) => {
    const agent = createTestAgent();
    useEngine(agent, engine);
    agent.verifiedCopiesOf = () => 2;
    agent.search = ((search) => () => ({ ...search, isEnabled: false }))(agent.search());
    const bugs: unknown[] = [];
    const options = {
      host: '127.0.0.1',
      port: 0,
      names: ['s3.example.org'],
      gateway: gatewaySchema.parse(gateway),
    };
    const { port, close } = await openS3Port(agent, { ...options, onBug: (bug) => bugs.push(bug) });
    const url = `http://127.0.0.1:${port}`;
    const { tokens, owner } = agent.access;

    async function targetOf(asked: Partial<TokenRequest> = {}) {
      const wanted = { scope: 'write', name: null, ttlMs: null, s3: true, ...asked } as const;
      const { accessKeyId, secretAccessKey, ...made } = await tokens.create(wanted, owner, 1000);
      return {
        ...made,
        url,
        key: { accessKeyId: `${accessKeyId}`, secretAccessKey: `${secretAccessKey}` },
      };
    }

    const target = await targetOf();
    const sdk = new S3Client({
      endpoint: url,
      region: 'eu-west-3',
      credentials: { ...target.key },
      maxAttempts: 1,
    });
    onTestFinished(async () => {
      sdk.destroy();
      await close();
      expect(bugs).toEqual([]);
    });
    const send = (request: string, sending?: S3Sending) => sendS3(target, request, sending);
    expect((await send('PUT /home')).text).toBe('');
    const record = (name = 'home') => queries['names.get'](agent.bench.db, { name });
    return {
      agent,
      target,
      targetOf,
      sdk,
      send,
      record,
      root: () => record()?.versions[0].cid,
      keys: async (bucket = 'home') => xmlTexts(await send(`GET /${bucket}`), 'Key'),
    };
  };
}
