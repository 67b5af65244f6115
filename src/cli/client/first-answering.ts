/** A client of several agents. It stays with one, and moves to the next if that does not answer. */
import { AgentError } from '../../base/error.ts';
import { ExitError } from '../exit-code.ts';
import type { CallOptions, Client } from './client.ts';

export function firstAnswering(clients: readonly [Client, ...Client[]]): Client {
  let chosen: Promise<Client> | null = null;
  let [current] = clients;

  async function choose(): Promise<Client> {
    const failures: string[] = [];
    for (const client of clients)
      try {
        await client.call('GET', '/livez');
        return client;
      } catch (thrown) {
        if (thrown instanceof AgentError && thrown.code !== 'unavailable') return client;
        failures.push((thrown as Error).message);
      }
    throw new ExitError('no agent', failures.join('\n'));
  }

  /** Only a read is repeated on another agent: a write may have happened, a stream is used up. */
  async function using<T>(isRead: boolean, use: (client: Client) => Promise<T>): Promise<T> {
    chosen ??= choose();
    try {
      current = await chosen;
      return await use(current);
    } catch (thrown) {
      if (thrown instanceof AgentError && thrown.code !== 'outcome-unknown') throw thrown;
      chosen = null;
      if (!isRead) throw thrown;
      return using(false, use);
    }
  }

  return {
    get url() {
      return current.url;
    },
    call: (verb, path, options?: CallOptions) =>
      using(verb === 'GET', (one) => one.call(verb, path, options)),
    write: (verb, path, options) => using(false, (one) => one.write(verb, path, options)),
    open: (path, options) => using(true, (one) => one.open(path, options)),
    close: async () => void (await Promise.all(clients.map((client) => client.close()))),
  };
}
