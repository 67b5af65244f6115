/** The test build of Lotus, and calls to its API. It must never reach a real network. */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';

export const lotusBinary = process.env.BELLWETHER_TEST_LOTUS ?? '';
const addresses = Object.values(networkInterfaces()).flat();
if (lotusBinary === '' || addresses.some((address) => address?.internal === false))
  throw new Error('Lotus may run only on a network with nothing but loopback: scripts/with-lotus');

export const epochMs = 4000;

/** Below network version 16, Lotus runs the actors in Go and needs no Rust. */
export const chainEnv = {
  LOTUS_GENESIS_NETWORK_VERSION: '15',
  LOTUS_XX_HEIGHT: '-1',
  LOTUS_F3_ENABLED: '0',
  LOTUS_IGNORE_DRAND: '_yes_',
};

// biome-ignore lint/suspicious/noExplicitAny: the answers of Lotus are not typed
export type Rpc = (method: string, ...params: unknown[]) => Promise<any>;

export const rpcAt =
  (url: string, token?: string): Rpc =>
  async (method, ...params) => {
    const response = await fetch(`${url}/rpc/v1`, {
      method: 'POST',
      headers: token ? { authorization: `Bearer ${token}` } : {},
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: `Filecoin.${method}`, params }),
      signal: AbortSignal.timeout(20_000),
    });
    if (!response.ok) throw new Error(`${method}: status ${response.status}`);
    const { result, error } = (await response.json()) as { result?: unknown; error?: Error };
    if (error) throw new Error(`${method}: ${error.message}`);
    return result;
  };

/** Calls whichever process runs on this repository. */
export const rpcIn =
  (repo: string): Rpc =>
  async (...call) => {
    const port = readFileSync(join(repo, 'api'), 'utf8').split('/')[4];
    return rpcAt(`http://127.0.0.1:${port}`, readFileSync(join(repo, 'token'), 'utf8'))(...call);
  };
