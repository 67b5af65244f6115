/**
 * Tests predictions by doing them. Under a lasting fault, a random node is asked what may go.
 * Exactly that is taken away, and a write and the stores show whether the answer was true. After
 * healing, the answers must be yes again.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Prng } from '#base/prng.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { agreedLeader, type Page, until } from '../e2e/cluster.ts';

/** The time within which every member must know of a fault that heartbeats don't show. */
const detectionMs = 30_000;
const settleMsMax = 120_000;
const commitMsMax = 30_000;
/** A write that must not commit is tried for this long. */
const refusalMs = 5000;
/** The voters must have been the same for so many polls. */
const steadyPolls = 6;
const pollMs = 250;
/** More than one packet. */
const valueBytes = 6000;
const voterIncidents = ['disk-stalled', 'packets-lost', 'voter-stalled'];

/** A fault of one machine that lasts until it is ended. */
export interface Trouble {
  readonly name: string;
  /** The incident that every other member must show within the detection time. */
  readonly incident: string;
  begin(node: string): Promise<() => Promise<void>>;
}

/** The cluster of a profile. */
export interface Subject {
  readonly names: readonly string[];
  readonly troubles: readonly Trouble[];
  endpoint(node: string): { readonly url: string; readonly token: string };
  /** Kills these machines, and returns what starts them again. */
  takeAway(nodes: readonly string[]): Promise<() => Promise<void>>;
  /**
   * Notes the acknowledged content now. The returned function reads the stores, and lists what is
   * whole on none of these nodes.
   */
  watchContent(): (nodes: readonly string[]) => string[];
  /** Whether the node's ipfs-cluster-service answers. */
  serves?(node: string): Promise<boolean>;
  say(text: string): void;
}

interface Prediction {
  readonly said: string;
  readonly gone: readonly string[];
  readonly commits: boolean;
  /** null: the answer says nothing of it. */
  readonly pinsLost: number | null;
  readonly hasService?: boolean;
}

/** Only nodes without a fault are asked and taken away, since no other loss could refute an answer. */
type Question = (sound: readonly string[]) => Promise<Prediction | null>;

export const voterIncidentsOf = (page: Page | null): string[] =>
  (page?.incidents ?? [])
    .filter(({ code }) => voterIncidents.includes(code))
    .map(({ text }) => text);

export interface Predictions {
  /** Carries out one prediction. Throws if it was false, or if the cluster does not recover. */
  carryOut(trouble?: Trouble | null): Promise<void>;
  /** Carries out `count`, of which the first has one of the profile's troubles. */
  carryOutSome(count: number): Promise<void>;
  /** How many were carried out, by the command that made them. */
  readonly counts: Record<string, number>;
}

export function createPredictions(subject: Subject, prng: Prng): Predictions {
  const { names, say } = subject;
  const counts: Record<string, number> = {};

  async function request<T>(node: string, path: string, init: RequestInit = {}) {
    const { url, token } = subject.endpoint(node);
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    return fetch(`${url}${path}`, { ...init, headers, signal: AbortSignal.timeout(15_000) })
      .then(async (response) => ({ ok: response.ok, body: (await response.json()) as T }))
      .catch(() => null);
  }

  async function pageOf(node: string): Promise<Page | null> {
    const answer = await request<Page>(node, '/status');
    return answer?.ok ? answer.body : null;
  }

  const pagesOf = (nodes: readonly string[]) => Promise.all(nodes.map(pageOf));
  const summaryOf = async (nodes: readonly string[]) =>
    (await pagesOf(nodes)).map((page) => page && { ...page.election, incidents: page.incidents });

  async function commitsWithin(ms: number, nodes: readonly string[]): Promise<boolean> {
    const writers = nodes.filter((name) => !name.startsWith('leecher'));
    const init = { method: 'PUT', body: JSON.stringify({ text: 'x'.repeat(valueBytes) }) };
    const endMs = performance.now() + ms;
    for (; writers.length > 0 && performance.now() < endMs; await wait(pollMs)) {
      const path = '/v1/index/content_metadata/prediction?timeoutMs=2000';
      if ((await request(prng.pick(writers), path, init))?.ok) return true;
    }
    return false;
  }

  /** These nodes see each other and the same voters under one leader, and `holds` for each. */
  async function untilSteady(
    what: string,
    nodes: readonly string[],
    holds: (page: Page) => boolean,
  ) {
    let last = { key: '', polls: 0 };
    const seesAll = ({ members }: Page) =>
      members.every(({ name, state }) => state === 'alive' || !nodes.includes(name));
    async function isSteady(): Promise<true | null> {
      const pages = await pagesOf(nodes);
      const voters = new Set(
        pages.map((page) => `${page?.election.voters.map(({ name }) => name)}`),
      );
      const isWell = pages.every((page) => page !== null && seesAll(page) && holds(page));
      const leader = isWell && voters.size === 1 ? agreedLeader(pages) : null;
      const key = leader === null ? '' : `${leader} ${[...voters]}`;
      last = { key, polls: key !== '' && key === last.key ? last.polls + 1 : 0 };
      return last.polls >= steadyPolls || null;
    }
    const seen = () => summaryOf(nodes);
    await until(what, isSteady, { deadlineMs: settleMsMax, everyMs: pollMs, seen });
  }

  const untilHealed = () =>
    untilSteady('every node says that a voter may fail again', names, (page) => {
      return page.election.failureTolerance > 0 && voterIncidentsOf(page).length === 0;
    });

  const whatIf: Question = async (sound) => {
    const asked = prng.pick(sound);
    const gone = prng.shuffle(sound).slice(0, Math.min(sound.length - 1, 1 + prng.int(2)));
    const answer = await request<Answer<'LossOutcome'>>(asked, `/v1/what-if?lose=${gone}`);
    if (!answer?.ok) return null;
    const { leader, pinsLost, daemonsLost = [] } = answer.body;
    const hasService = !daemonsLost.includes('ipfs_cluster_service');
    const said = `what-if on ${asked}: ${JSON.stringify(answer.body)}`;
    return { said, gone, commits: leader !== null, pinsLost, hasService };
  };

  const status: Question = async (sound) => {
    const asked = prng.pick(sound);
    const { failureTolerance = 0, voters = [] } = (await pageOf(asked))?.election ?? {};
    const able = sound.filter((node) => voters.some(({ name }) => name === node));
    const gone = prng.shuffle(able).slice(0, failureTolerance);
    const said = `status on ${asked}: ${failureTolerance} more may fail`;
    return gone.length === 0 ? null : { said, gone, commits: true, pinsLost: null };
  };

  const safeToStop: Question = async (sound) => {
    const asked = prng.pick(sound);
    const answer = await request<Answer<'SafeToStop'>>(asked, '/safe-to-stop');
    const said = `safe-to-stop on ${asked}: yes`;
    const yes = { said, gone: [asked], commits: true, pinsLost: 0, hasService: true };
    return answer?.body.safe ? yes : null;
  };

  /** A no of the other two allows nothing, and `what-if` always has an answer to test. */
  async function ask(sound: readonly string[]): Promise<Prediction> {
    const first = await prng.pick([status, safeToStop, whatIf])(sound);
    return first ?? until('what-if answers', () => whatIf(sound), { deadlineMs: settleMsMax });
  }

  async function refutationsOf(
    prediction: Prediction,
    left: readonly string[],
    readable: readonly string[],
    lost: string[],
  ) {
    const { commits, pinsLost, hasService } = prediction;
    const { serves } = subject;
    const didCommit = await commitsWithin(commits ? commitMsMax : refusalMs, left);
    const isServed =
      !hasService || !serves || (await Promise.all(readable.map(serves))).includes(true);
    return [
      ...(didCommit === commits ? [] : [didCommit ? 'a write commits' : 'no write commits']),
      ...(lost.length > (pinsLost ?? Infinity) ? [`no store that is left has ${lost}`] : []),
      ...(isServed ? [] : ['no ipfs-cluster-service answers']),
    ];
  }

  /** Returns the complaint if the incident is late. The prediction is carried out all the same. */
  async function detect({ name, incident }: Trouble, sound: readonly string[]): Promise<string[]> {
    const begunMs = performance.now();
    const shows = (page: Page | null) => page?.incidents.some(({ code }) => code === incident);
    let shownMs: number | null = null;
    for (; performance.now() < begunMs + detectionMs; await wait(pollMs))
      if (shownMs === null && (await pagesOf(sound)).every(shows))
        shownMs = Math.round(performance.now() - begunMs);
    if (shownMs !== null) say(`every node showed ${incident} after ${shownMs} ms`);
    const seen = JSON.stringify(await summaryOf(sound));
    return shownMs === null ? [`undetected: no incident ${incident} for "${name}": ${seen}`] : [];
  }

  async function carryOut(trouble: Trouble | null = null): Promise<void> {
    await untilHealed();
    const victim = trouble && prng.pick(names.filter((name) => !name.startsWith('leecher')));
    const sound = names.filter((name) => name !== victim);
    if (trouble) say(`lasting fault: ${trouble.name} on ${victim}`);
    const endTrouble = trouble && victim ? await trouble.begin(victim) : null;
    const findings = trouble ? await detect(trouble, sound) : [];
    try {
      if (findings.length === 0) await untilSteady('the others agree', sound, () => true);
      const lostOn = subject.watchContent();
      const prediction = await ask(sound);
      say(`${prediction.said}; taking away ${prediction.gone.join(', ')}`);
      const bringBack = await subject.takeAway(prediction.gone);
      const left = sound.filter((name) => !prediction.gone.includes(name));
      // A frozen disk can't be read, and its copies must not count anyway.
      const isReadable = trouble?.incident === 'packets-lost';
      const readable = victim && isReadable ? [...left, victim] : left;
      const lost = lostOn(readable);
      for (const text of await refutationsOf(prediction, left, readable, lost))
        findings.push(`false prediction: ${text}, after ${prediction.said}`);
      const [command = ''] = prediction.said.split(' ');
      counts[command] = (counts[command] ?? 0) + 1;
      await bringBack();
    } finally {
      await endTrouble?.();
    }
    if (findings.length > 0) throw new Error(findings.join('\n'));
    await untilHealed();
  }

  const death: Trouble = {
    name: 'a dead member',
    incident: 'member-down',
    begin: (node) => subject.takeAway([node]),
  };

  return {
    counts,
    carryOut,
    carryOutSome: async (count) => {
      for (let i = 0; i < count; i++)
        await carryOut(i === 0 ? prng.pick([death, ...subject.troubles]) : null);
    },
  };
}
