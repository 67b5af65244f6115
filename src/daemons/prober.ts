/**
 * Probes one daemon through its API and keeps the last result. Background probes run one at a time,
 * and every probe has a deadline. Reading the state never waits for a probe. The fact `probe_ms` is
 * the typical time of the slowest request in the last probes that were answered.
 */
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import type { DaemonAdapter, DaemonContext, Finding } from './api.ts';
import type { Endpoint } from './daemon-client.ts';
import { createDaemonClient, type DaemonClient } from './daemon-client.ts';
import type { limitHitBy } from './limits.ts';
import { createTimings, timed } from './timings.ts';

export interface ProbeState {
  readonly finding: Finding | null;
  readonly findingAtMs: Ms | null;
  readonly atMs: Ms | null;
  readonly error: string | null;
}

export interface Prober {
  /** Answers with the finding, or null when there was no answer in time. */
  probe(endpoint: Endpoint, timeoutMs: Ms): Promise<Finding | null>;
  /** Starts a background probe unless one is running, and passes the result to `done`. */
  probeInBackground(endpoint: Endpoint, done: (finding: Finding | null) => void): void;
  /** Discards the last finding and closes the connections after the process has exited. */
  forget(): void;
  client(endpoint: Endpoint): DaemonClient;
  state(): ProbeState;
}

const sameEndpoint = (a: Endpoint, b: Endpoint): boolean =>
  a.url === b.url && a.authorization === b.authorization;

/** Adds a reached limit as a problem: the daemon answers, but only on existing connections. */
export function withLimit(state: ProbeState, limit: ReturnType<typeof limitHitBy>): ProbeState {
  if (limit === null || state.finding === null) return state;
  const problem = { code: limit.cause, text: limit.detail };
  return {
    ...state,
    finding: { ...state.finding, problems: [...state.finding.problems, problem] },
  };
}

export function createDaemonProber(
  adapter: Pick<DaemonAdapter, 'title' | 'check' | 'checkMsMax'>,
  context: () => DaemonContext | null,
  wallMs: () => Ms,
  onFailure: (text: string, error: unknown) => void,
): Prober {
  let opened: { endpoint: Endpoint; client: DaemonClient } | null = null;
  let state: ProbeState = { finding: null, findingAtMs: null, atMs: null, error: null };
  let underWay = false;
  const timings = createTimings(Number.POSITIVE_INFINITY);
  /** The slowest request so far of each probe. Background work has other signals. */
  const slowestMs = new WeakMap<AbortSignal, Ms>();

  function openClient(endpoint: Endpoint): DaemonClient {
    const plain = createDaemonClient(endpoint);
    const noteFor = (signal: AbortSignal) => (ms: Ms) =>
      void slowestMs.set(signal, Math.max(ms, slowestMs.get(signal) ?? 0));
    return {
      ...plain,
      json: (schema, ask) => timed(() => plain.json(schema, ask), noteFor(ask.signal)),
    };
  }

  async function check(endpoint: Endpoint, signal: AbortSignal): Promise<Finding> {
    const finding = await adapter.check(client(endpoint), signal, context());
    if (finding.ready) timings.note(slowestMs.get(signal) ?? 0);
    const typicalMs = timings.typicalMs();
    return typicalMs === null
      ? finding
      : { ...finding, facts: { ...finding.facts, probe_ms: typicalMs } };
  }

  function close(): void {
    const closing = opened?.client.close();
    closing?.catch((error: unknown) => onFailure(`${adapter.title}: closing its client`, error));
    opened = null;
  }

  function client(endpoint: Endpoint): DaemonClient {
    if (opened !== null && !sameEndpoint(opened.endpoint, endpoint)) close();
    opened ??= { endpoint, client: openClient(endpoint) };
    return opened.client;
  }

  async function probe(endpoint: Endpoint, timeoutMs: Ms): Promise<Finding | null> {
    try {
      const finding = await withDeadline(timeoutMs, adapter.title, (signal) =>
        check(endpoint, signal),
      );
      const atMs = wallMs();
      state = { finding, findingAtMs: atMs, atMs, error: null };
      return finding;
    } catch (thrown) {
      const error = errorText(thrown);
      state = { ...state, atMs: wallMs(), error };
      return null;
    }
  }

  return {
    probe,
    probeInBackground: (endpoint, done) => {
      if (underWay) return;
      underWay = true;
      void probe(endpoint, adapter.checkMsMax).then((finding) => {
        underWay = false;
        done(finding);
      });
    },
    forget: () => {
      close();
      timings.reset();
      state = { ...state, finding: null, findingAtMs: null, error: null };
    },
    client,
    state: () => state,
  };
}
