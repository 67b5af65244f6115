/** kubo's RPC port and the HTTP API of one test node, on a real catalog and a real content engine. */
import { create } from 'kubo-rpc-client';
import { expect, onTestFinished } from 'vitest';
import { createDialect } from '#api/http/compat/kubo/dialect.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import type { ContentEngine } from '#content/api.ts';
import { useNodes } from '../../../../files/names/cluster.ts';
import { token, useEngine } from '../../test-agent.ts';

export function useRpc(engine: ContentEngine) {
  const nodeOf = useNodes();
  return async () => {
    const node = nodeOf();
    const { agent } = node;
    useEngine(agent, engine);
    agent.reads.block = (where) => engine.block(where, { timeoutMs: 1000 });
    agent.search = ((search) => () => ({ ...search, isEnabled: false }))(agent.search());
    const onBug = (bug: unknown): never => expect.fail(String(bug));
    const options = { host: '127.0.0.1', port: 0, names: [], version: '0.4.0', onBug };
    const server = createHttpServer(agent, options, createDialect(agent, options.version));
    onTestFinished(() => server.close());
    const { port } = await server.listen();
    const url = `http://127.0.0.1:${port}`;
    const clientOf = (own: string) => create({ url, headers: { authorization: `Bearer ${own}` } });
    return { ...node, rpcPort: port, clientOf, ipfs: clientOf(token) };
  };
}
