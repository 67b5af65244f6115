/**
 * Every write operation in every state of a cluster, through every node that answers. While a quorum
 * and `min` holders are left, each succeeds. Otherwise it is refused within its time limit, with the
 * cause, and has no effect later. A new write operation gets a row in `operations`.
 *
 * The gate's sample has every operation in every kind of state. Each fault hits one node, and each
 * operation goes through one node, which changes from state to state.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { sampleOf } from '../tables.ts';
import { cidOfFile } from './folders.ts';
import { createNameCluster, eventually, except, type NodeName, nodes } from './name-cluster.ts';
import type { Answer } from './requests.ts';
import { uploadByForm } from './s3-forms.ts';
import { type S3Key, sendS3, uploadInParts } from './s3-requests.ts';

const { cluster, ask, must, catchUp, rootOf, read, sync, holdersOf, copied, ...control } =
  await createNameCluster();
beforeAll(control.startAll);
afterAll(cluster.stop);

/** One operation in one state through one node. It has a name and a text of its own. */
interface Cell {
  readonly endpoint: NodeName;
  readonly name: string;
  readonly text: string;
  /** The CID of `text` as a file. */
  readonly cid: string;
  readonly min: number;
  readonly timeoutMs: number;
  token?: string;
  key?: S3Key;
  answer?: Answer;
  /** When its last request was sent, if it has several. The limit of time is that of one. */
  lastSentMs?: number;
}

interface Operation {
  /** Runs while the cluster is healthy. */
  prepare?(cell: Cell): Promise<unknown>;
  run(cell: Cell): Promise<Answer>;
  /** Whether a node shows the effect. It reads the content back where there is some. */
  isDone(cell: Cell, node: NodeName): Promise<boolean>;
  /** The content that must get `min` copies. */
  stores?(cell: Cell, node: NodeName): Promise<string> | string;
  /** It answers only once `min` holders have that content. */
  readonly awaitsCopies?: true;
  /** It commits a pin and then waits for its placement. The pin stays if the copies don't come. */
  readonly commitsFirst?: true;
  /** Its time limit, if it has a step that the request's limit does not cover. */
  readonly limitMs?: number;
}

const copiesOf = ({ min }: Cell): string => `min=${min}&max=${nodes.length}`;
const limitOf = ({ timeoutMs }: Cell): string => `timeoutMs=${timeoutMs}`;
/** The default, unless a refusal is due, for which that would wait a minute. */
const waitOf = ({ timeoutMs }: Cell): string => (timeoutMs < 60_000 ? `waitMs=${timeoutMs}` : '');
const nameRoot = ({ name }: Cell, node: NodeName): Promise<string> => rootOf(node, name);
const hasFile = (path: string) => async (cell: Cell, node: NodeName) =>
  (await read(node, `@${cell.name}/${path}`)) === cell.text;

async function isPinned({ cid, text }: Cell, node: NodeName): Promise<boolean> {
  await catchUp(node);
  const { status } = await ask(node, `GET /v1/pins/${cid}`);
  expect([200, 404]).toContain(status);
  return status === 200 && (await read(node, cid)) === text;
}

/** Gives the cell's name a version with its text at `path`, and waits for all copies. */
async function makeVersion(cell: Cell, path: string, text = cell.text): Promise<void> {
  const made = await sync(
    cell.endpoint,
    cell.name,
    { [path]: text, own: cell.name },
    copiesOf(cell),
  );
  await copied(present(made.json.cid, made.text), nodes.length);
}

const makeName = (cell: Cell): Promise<void> => makeVersion(cell, 'old', `old ${cell.text}`);
const add = (cell: Cell, query: string): Promise<Answer> =>
  ask(cell.endpoint, `POST /v1/content?name=${cell.name}&${copiesOf(cell)}&${query}`, {
    body: cell.text,
  });
const put = (cell: Cell, body: string): Promise<Answer> =>
  ask(cell.endpoint, `PUT /v1/names/${cell.name}/files/new?${limitOf(cell)}`, { body });
/** More than one block, which an edit can't carry along. */
const largeText = ({ text }: Cell): string => text.padEnd(1_100_000, text);

/** S3 has no field for a time limit. */
const s3LimitMs = 20_000;

async function makeBucket(cell: Cell): Promise<void> {
  cell.key = await control.createKey(cell.endpoint, { only: cell.name });
  await makeName(cell);
}

const s3Of = ({ endpoint, key }: Cell) => ({
  url: control.s3Url(endpoint),
  key: present(key, 'a key'),
});

const operations: Record<string, Operation> = {
  'add without its wait': {
    run: (cell) => add(cell, 'wait=false'),
    isDone: isPinned,
    stores: ({ cid }) => cid,
    limitMs: 30_000,
  },
  add: {
    run: (cell) => add(cell, waitOf(cell)),
    isDone: isPinned,
    stores: ({ cid }) => cid,
    awaitsCopies: true,
    commitsFirst: true,
    limitMs: 30_000,
  },
  pin: {
    prepare: (cell) => makeVersion(cell, 'file'),
    run: (cell) =>
      ask(cell.endpoint, `PUT /v1/pins/${cell.cid}?${limitOf(cell)}&${waitOf(cell)}`, {
        body: { min: cell.min },
      }),
    isDone: isPinned,
    stores: ({ cid }) => cid,
    awaitsCopies: true,
    commitsFirst: true,
  },
  unpin: {
    prepare: (cell) => add(cell, '').then(() => copied(cell.cid, nodes.length)),
    run: (cell) =>
      ask(cell.endpoint, `DELETE /v1/pins/${cell.cid}?confirmMany=true&${limitOf(cell)}`),
    isDone: async (cell, node) => !(await isPinned(cell, node)),
  },
  sync: {
    prepare: makeName,
    run: (cell) =>
      sync(cell.endpoint, cell.name, { new: cell.text }, `${limitOf(cell)}&${waitOf(cell)}`),
    isDone: hasFile('new'),
    stores: nameRoot,
    awaitsCopies: true,
    // It stores and commits the temporary pin first, and only then does `waitMs` begin.
    limitMs: 16_000,
  },
  put: {
    prepare: makeName,
    run: (cell) => put(cell, cell.text),
    isDone: hasFile('new'),
    stores: nameRoot,
    awaitsCopies: true,
  },
  'put of a large file': {
    prepare: makeName,
    run: (cell) => put(cell, largeText(cell)),
    isDone: async (cell, node) => (await read(node, `@${cell.name}/new`)) === largeText(cell),
    stores: nameRoot,
    awaitsCopies: true,
  },
  rm: {
    prepare: (cell) => makeVersion(cell, 'file'),
    run: (cell) => ask(cell.endpoint, `DELETE /v1/names/${cell.name}/files/file?${limitOf(cell)}`),
    isDone: async ({ name }, node) => (await read(node, `@${name}/file`)) === null,
    stores: nameRoot,
    awaitsCopies: true,
  },
  rollback: {
    prepare: (cell) => makeVersion(cell, 'file').then(() => makeName(cell)),
    run: (cell) => ask(cell.endpoint, `POST /v1/names/${cell.name}/rollback?${limitOf(cell)}`),
    isDone: hasFile('file'),
    stores: nameRoot,
  },
  share: {
    prepare: (cell) => makeVersion(cell, 'file'),
    run: (cell) =>
      ask(cell.endpoint, `POST /v1/shares?${limitOf(cell)}`, {
        body: { path: `@${cell.name}/file`, ttlSeconds: 3600 },
      }),
    isDone: async ({ cid, text, answer }, node) => {
      const shares = await must(node, 'GET /v1/shares?consistency=linearizable&timeoutMs=60000');
      if (!answer?.ok) return shares.text.includes(cid);
      return (await ask(node, `GET ${answer.json.urlPath}`, { port: 'gateway' })).text === text;
    },
    stores: ({ cid }) => cid,
  },
  'files write': {
    prepare: async (cell) => {
      const body = { scope: 'write', only: cell.name };
      cell.token = `${(await must(cell.endpoint, 'POST /v1/api-tokens', { body })).json.token}`;
      await makeName(cell);
    },
    run: ({ endpoint, text, timeoutMs, token = '' }) => {
      const body = new FormData();
      body.set('file', new Blob([text]));
      return ask(endpoint, `POST /api/v0/files/write?arg=/new&create=true&timeout=${timeoutMs}ms`, {
        port: 'kubo',
        token,
        body,
      });
    },
    isDone: hasFile('new'),
    stores: nameRoot,
    awaitsCopies: true,
    limitMs: 10_000,
  },
  'object put': {
    prepare: makeBucket,
    run: (cell) => sendS3(s3Of(cell), `PUT /${cell.name}/new`, { body: cell.text }),
    isDone: hasFile('new'),
    stores: nameRoot,
    awaitsCopies: true,
    limitMs: s3LimitMs,
  },
  'form upload': {
    prepare: makeBucket,
    run: (cell) => uploadByForm(s3Of(cell), cell.name, 'new', cell.text),
    isDone: hasFile('new'),
    stores: nameRoot,
    awaitsCopies: true,
    limitMs: s3LimitMs,
  },
  'multipart upload': {
    prepare: makeBucket,
    run: (cell) =>
      uploadInParts(s3Of(cell), `/${cell.name}/new`, [Buffer.from(cell.text)], {}, () => {
        cell.lastSentMs = performance.now();
      }),
    isDone: hasFile('new'),
    stores: nameRoot,
    awaitsCopies: true,
    limitMs: s3LimitMs,
  },
};

interface State {
  readonly title: string;
  /** The nodes that answer. */
  readonly endpoints: readonly NodeName[];
  /** What is missing. With `holders`, all content asks for a copy on every node. */
  readonly lacks?: 'quorum' | 'holders';
  /** The operations begin as soon as this resolves, so nobody has noticed the fault yet. */
  enter(): Promise<unknown>;
  /** Nodes that are down are started afterwards. */
  leave?(): Promise<unknown>;
}

const signal = (which: NodeJS.Signals, ...to: NodeName[]) =>
  Promise.all(to.map((node) => cluster.signal(node, which)));

const faults = {
  killed: (node) => ({ endpoints: except(node), enter: () => signal('SIGKILL', node) }),
  stopping: (node) => {
    let stopped: Promise<unknown> = Promise.resolve();
    const enter = async (): Promise<void> => {
      stopped = signal('SIGTERM', node);
    };
    return { endpoints: except(node), enter, leave: () => stopped };
  },
  frozen: (node) => ({
    endpoints: except(node),
    enter: () => signal('SIGSTOP', node),
    leave: () => signal('SIGCONT', node),
  }),
  full: (node) => ({
    endpoints: nodes,
    enter: () => control.setFull(node, true),
    leave: () => control.setFull(node, false),
  }),
} satisfies Record<string, (node: NodeName) => Omit<State, 'title'>>;

/** The node that each fault hits in the sample. */
const sampledVictims: Record<string, NodeName> = {
  killed: 'master-1',
  stopping: 'master-2',
  frozen: 'master-1',
  full: 'worker-1',
} satisfies Record<keyof typeof faults, NodeName>;

/** Each state begins while master-1 leads. */
const states: State[] = [
  {
    title: 'the cluster is paused',
    endpoints: nodes,
    enter: () => must('master-1', 'PUT /v1/pause'),
    leave: () => must('master-1', 'DELETE /v1/pause'),
  },
  ...Object.entries(faults).flatMap(([fault, stateOf]) =>
    sampleOf(nodes, (node) => node === sampledVictims[fault]).map((node) => ({
      title: `${node} is ${fault}`,
      ...stateOf(node),
    })),
  ),
  {
    title: 'a majority has restarted, and master-2 stays away',
    endpoints: except('master-2'),
    enter: async () => {
      await signal('SIGKILL', ...nodes);
      for (const node of except('master-2')) cluster.start(node);
      await Promise.all(except('master-2').map(control.ready));
    },
  },
  { title: 'a needed holder is frozen', lacks: 'holders', ...faults.frozen('worker-1') },
  { title: 'a needed holder is full', lacks: 'holders', ...faults.full('worker-1') },
  {
    title: 'the quorum is lost',
    lacks: 'quorum',
    endpoints: ['master-1'],
    enter: () => signal('SIGKILL', ...except('master-1')),
  },
];

/** A busy machine may answer so much later than the limit. */
const slackMs = 5000;
const causes = {
  quorum: /quorum|leader|majority/,
  holders: /copies|holders|worker-1/,
};

interface Case {
  readonly title: string;
  readonly operation: Operation;
  readonly cell: Cell;
  /** Whether it must show its effect from now on; undefined if the answer leaves that open. */
  isDone?: boolean | undefined;
}

const cases: Case[] = [];

function refusalOf({ lacks }: State, operation: Operation): keyof typeof causes | null {
  const needs = { quorum: true, holders: operation.awaitsCopies };
  return lacks !== undefined && needs[lacks] ? lacks : null;
}

async function prepare(state: State, row: string, endpoint: NodeName): Promise<Case> {
  const operation = present(operations[row], 'an operation');
  const title = `${row} through ${endpoint} while ${state.title}`;
  const cell: Cell = {
    endpoint,
    name: `${states.indexOf(state)}-${row.replaceAll(' ', '-')}-${endpoint}`,
    text: title,
    cid: await cidOfFile(Buffer.from(title)),
    min: state.lacks === 'holders' ? nodes.length : 2,
    timeoutMs: refusalOf(state, operation) === null ? 60_000 : 8000,
  };
  await operation.prepare?.(cell);
  return { title, operation, cell };
}

async function run(state: State, one: Case): Promise<void> {
  const { title, operation, cell } = one;
  const startMs = performance.now();
  const answer = await operation.run(cell);
  const tookMs = performance.now() - (cell.lastSentMs ?? startMs);
  const said = `${title}: ${answer.status} ${answer.text}`;
  cell.answer = answer;
  const refusal = refusalOf(state, operation);
  expect.soft(answer.ok, said).toBe(refusal === null);
  if (answer.ok) one.isDone = true;
  if (refusal === null || answer.ok) return;
  expect.soft(answer.text, said).toMatch(causes[refusal]);
  expect.soft(tookMs, said).toBeLessThan((operation.limitMs ?? cell.timeoutMs) + slackMs);
  // kubo's errors have no codes.
  const isUnknown = /outcome-unknown|may (or may not|still)/.test(answer.text);
  if (isUnknown) expect.soft(refusal, said).toBe('quorum');
  else one.isDone = operation.commitsFirst === true && /is pinned, but/.test(answer.text);
}

async function checkCopiesAtAnswer({ title, operation, cell }: Case): Promise<void> {
  if (!cell.answer?.ok || !operation.awaitsCopies || !operation.stores) return;
  const holders = holdersOf(await operation.stores(cell, cell.endpoint));
  expect.soft(holders.length, `${title}: the copies`).toBeGreaterThanOrEqual(cell.min);
}

async function checkEffect({ title, operation, cell, isDone }: Case, node: NodeName) {
  if (isDone === undefined) return;
  const shown = await operation.isDone(cell, node).catch((thrown: Error) => thrown.message);
  expect.soft(shown, `${title}: the effect on ${node}`).toBe(isDone);
}

async function checkCopiesAtRest({ title, operation, cell, isDone }: Case): Promise<void> {
  if (!isDone || !operation.stores) return;
  const cid = await operation.stores(cell, cell.endpoint);
  await eventually(`${title}: the content gets its copies`, () => {
    const holders = holdersOf(cid);
    return holders.length >= cell.min ? null : holders;
  });
}

function endpointsOf(state: State, rowAt: number): NodeName[] {
  const sampledAt = (states.indexOf(state) + rowAt) % state.endpoints.length;
  return sampleOf(state.endpoints, (_, at) => at === sampledAt);
}

test.for(states.map((state) => [state.title, state] as const))('%s', async ([, state]) => {
  await control.lead('master-1');
  const own = await Promise.all(
    Object.keys(operations).flatMap((row, at) =>
      endpointsOf(state, at).map((endpoint) => prepare(state, row, endpoint)),
    ),
  );
  cases.push(...own);
  await Promise.all(nodes.map(catchUp));
  await state.enter();
  try {
    await Promise.all(own.map((one) => run(state, one)));
    await Promise.all(own.map(checkCopiesAtAnswer));
    if (state.lacks !== 'quorum')
      await Promise.all(
        own.flatMap((one) => state.endpoints.map((node) => checkEffect(one, node))),
      );
  } finally {
    await state.leave?.();
    await control.startAll();
  }
});

test('afterwards every acknowledged operation holds, and no refused one has taken effect', async () => {
  expect(cases.length).toBeGreaterThan(0);
  // The newest come last, so that a refused operation has had time to land.
  for (const one of cases) {
    await Promise.all(nodes.map((node) => checkEffect(one, node)));
    await checkCopiesAtRest(one);
  }
});
