/** The HTTP API of a node on a real catalog, with real blocks in memory. Tests verify the pins. */
import { importer } from 'ipfs-unixfs-importer';
import { expect } from 'vitest';
import { AgentError } from '#base/error.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { releaseOldVersions } from '#files/names/releases.ts';
import { openPorts } from '../../api/http/open-ports.ts';
import { token } from '../../api/http/test-agent.ts';
import { createBench } from '../../cluster/catalog/log-writer.ts';

type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

export function useNodes() {
  const portOf = openPorts();
  /** Nodes with the same `bench` are one cluster. */
  return (bench = createBench()) => {
    const { agent, port } = portOf({ bench });
    const verified = new Set<string>();
    const blocks = new Map<string, Uint8Array>();
    const { time, meanwhile, pinOf, pin } = agent;
    agent.verifiedCopiesOf = (cid) => (verified.has(cid) ? 2 : 0);
    agent.pin = async (cid) => ({ ...(await pin(cid)), allocations: ['x', 'y'] });
    agent.reads.block = async ({ cid }) =>
      blocks.get(cid) ?? Promise.reject(new AgentError('not-found', `no block ${cid}`));

    async function call(method: Method, url: string, payload?: object, headers = {}) {
      const answer = await port.server.inject({
        method,
        url,
        headers: { authorization: `Bearer ${token}`, ...headers },
        ...(payload && { payload }),
      });
      const isJson = String(answer.headers['content-type']).includes('json');
      const body = isJson ? answer.json() : answer.body;
      return { status: answer.statusCode, headers: answer.headers, body };
    }

    /** Returns the version. */
    async function set(name: string, cid: string, keep?: number): Promise<number> {
      const { status, body } = await call('PUT', `/v1/names/${name}`, { cid, keep });
      expect(status, body.detail).toBe(200);
      return body.version;
    }

    /** Stores a folder, and returns the CIDs by path. That of the folder itself is at `''`. */
    async function store(files: Record<string, string>, shardSplitThresholdBytes = 1e6) {
      const entries = Object.entries(files).map(([path, text]) => ({
        path,
        content: Buffer.from(text),
      }));
      const target = { put: async (cid: object, bytes: Uint8Array) => blocks.set(`${cid}`, bytes) };
      const options = { wrapWithDirectory: true, shardSplitThresholdBytes };
      const cids: Record<string, string> = {};
      for await (const { path = '', cid } of importer(entries, target as never, options))
        cids[path] = `${cid}`;
      return { root: cids[''] ?? '', cids };
    }

    return {
      agent,
      port,
      bench,
      verified,
      blocks,
      time,
      meanwhile,
      pinOf,
      call,
      set,
      store,
      /** Runs the leader's round, and returns those of the CIDs that are pinned afterwards. */
      pinnedOf: async (...cids: string[]): Promise<string[]> => {
        await releaseOldVersions(agent);
        return cids.filter((cid) => pinOf(cid) !== null);
      },
      history: async (name: string): Promise<{ cid: string; version: number; pin: string }[]> =>
        (await call('GET', `/v1/names/${name}/history`)).body.versions,
      /** The rows of names and holds. */
      rows: (): string[] =>
        queries['index.keys'](bench.db, { index: 'content_metadata', derived: true }).keys.filter(
          (key) => !key.startsWith('$bw/queue/') && key !== '$bw/edit-fence',
        ),
    };
  };
}
