/** What the MCP tools need: an agent's HTTP API, called with the token of the MCP client. */

export interface RequestOptions {
  readonly query?: Readonly<Record<string, string | number | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: unknown;
  readonly stream?: { readonly type: string; readonly body: AsyncIterable<Uint8Array> };
}

type Verb = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface AgentClient {
  call<T>(verb: Verb, path: string, options?: RequestOptions): Promise<T>;
  write<T>(verb: Verb, path: string, options?: RequestOptions): Promise<T>;
  open(path: string, options?: RequestOptions): Promise<{ body: AsyncIterable<Uint8Array> }>;
  close(): Promise<void>;
}
