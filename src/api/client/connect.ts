/**
 * The typed client as the commands and the MCP port use it; the package does not export this. A
 * person is waiting, so a call tries each address once. Only a write whose outcome is unknown is
 * repeated, under its idempotency key.
 */
import { type AddressOptions, type Client, type ClientError, createClient } from './index.ts';

const repeatsMax = 3;

const isUnknown = ({ code, reason }: ClientError): boolean =>
  code === 'outcome-unknown' && reason !== 'hung';

export const connect = (urls: AddressOptions | AddressOptions[], { stale = false } = {}): Client =>
  createClient({
    urls: [urls].flat(),
    stale,
    anyNode: true,
    shouldRetry: (failure, rounds) =>
      rounds <= repeatsMax && [failure, ...failure.failures].some(isUnknown),
  });

/** For a command about "this node": it must not move to another agent between its calls. */
export async function firstAnswering(client: Client): Promise<Client> {
  await client.getLiveness();
  return client.at(client.url);
}
