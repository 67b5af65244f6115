/** Calls the agent's HTTP API. The token is kept for this tab only. */

const tokenKey = 'bellwether-token';
const readMsMax = 15_000;

export class ApiError extends Error {
  /** 0 if the agent did not answer. */
  readonly status: number;
  /** That of the problem document, or `scope` if the token's scope is too narrow. */
  readonly code: string;
  constructor(status: number, code: string, detail: string) {
    super(detail);
    this.status = status;
    this.code = code;
  }
}

export const storedToken = (): string | null => sessionStorage.getItem(tokenKey);

export function storeToken(token: string | null): void {
  if (token === null) sessionStorage.removeItem(tokenKey);
  else sessionStorage.setItem(tokenKey, token);
}

export function authorization(): Record<string, string> {
  const token = storedToken();
  return token === null ? {} : { authorization: `Bearer ${token}` };
}

type Query = Readonly<Record<string, string | number | undefined>>;

/** Relative, so that the page also works below a proxy's path. Empty values are left out. */
export function urlOf(segments: readonly string[], query: Query = {}): string {
  const pairs = Object.entries(query).filter(([, value]) => value !== undefined && value !== '');
  const search = new URLSearchParams(pairs.map(([name, value]) => [name, String(value)]));
  return `${segments.map(encodeURIComponent).join('/')}${pairs.length > 0 ? `?${search}` : ''}`;
}

export function errorOf(status: number, body: string): ApiError {
  if (status === 0) return new ApiError(0, 'unavailable', 'the agent does not answer');
  try {
    const problem = JSON.parse(body) as { code: string; detail: string; requiredScope?: string };
    // A form has fields, and its user does not know which part of the request carried one.
    const detail = problem.detail.replace(/(?<=^|; )(?:body|path|query)\.(?=[\w.]+: got )/g, '');
    return new ApiError(status, problem.requiredScope ? 'scope' : problem.code, detail);
  } catch {
    return new ApiError(status, 'unavailable', `HTTP ${status}`);
  }
}

export async function request(url: string, init: RequestInit = {}): Promise<Response> {
  // The pages must work without a quorum, and show the age of an old answer.
  const headers = { ...authorization(), prefer: 'stale-if-error', ...init.headers };
  const response = await fetch(url, { ...init, headers }).catch(() => null);
  if (response?.ok) return response;
  throw errorOf(response?.status ?? 0, (await response?.text()) ?? '');
}

export const get = async <T>(url: string): Promise<T> =>
  (await request(url, { signal: AbortSignal.timeout(readMsMax) })).json();

export async function send<T>(method: string, url: string, json?: object): Promise<T> {
  const body = json && {
    body: JSON.stringify(json),
    headers: { 'content-type': 'application/json' },
  };
  return (await request(url, { method, ...body })).json();
}
