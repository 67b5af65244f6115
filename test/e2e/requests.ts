/** Sends one HTTP request to a node, and reports a failure as an answer instead of throwing it. */

const fileType = 'application/octet-stream';
export const carType = 'application/vnd.ipld.car';
export const tarType = 'application/x-tar';

export interface Answer {
  /** 0 if the node is down, or has not answered in time. */
  readonly status: number;
  readonly ok: boolean;
  readonly bytes: Buffer;
  readonly text: string;
  /** The fields of a JSON body. */
  readonly json: { readonly code?: string; readonly cid?: string; readonly [key: string]: unknown };
}

export interface Sending {
  /** Bytes and text are sent as a file, and an object as JSON. */
  readonly body?: Uint8Array | string | object | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  /** @default 90 s */
  readonly deadlineMs?: number;
}

function encoded(body: Sending['body']): { body?: Buffer | FormData; type?: string } {
  if (body === undefined) return {};
  if (body instanceof FormData) return { body };
  if (typeof body === 'string' || body instanceof Uint8Array)
    return { body: Buffer.from(body), type: fileType };
  return { body: Buffer.from(JSON.stringify(body)), type: 'application/json' };
}

/** `request` is a method and a path, such as `GET /status`. */
export async function send(
  { url, token }: { readonly url: string; readonly token: string },
  request: string,
  { headers, deadlineMs = 90_000, ...sending }: Sending = {},
): Promise<Answer> {
  const [method = '', path] = request.split(' ');
  const { body = null, type } = encoded(sending.body);
  try {
    const response = await fetch(`${url}${path}`, {
      method,
      body,
      headers: {
        authorization: `Bearer ${token}`,
        ...(type && { 'content-type': type }),
        ...headers,
      },
      signal: AbortSignal.timeout(deadlineMs),
    });
    const bytes = Buffer.from(await response.arrayBuffer());
    const text = bytes.toString();
    const isJson = text !== '' && /\bjson\b/.test(response.headers.get('content-type') ?? '');
    const json = isJson ? JSON.parse(text) : {};
    return { status: response.status, ok: response.ok, bytes, text, json };
  } catch (thrown) {
    if (thrown instanceof SyntaxError) throw thrown;
    return { status: 0, ok: false, bytes: Buffer.alloc(0), text: `${thrown}`, json: {} };
  }
}
