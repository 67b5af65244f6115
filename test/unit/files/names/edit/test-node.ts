/** The edit machine of node `a`, with one name. Each test replaces the answers that it is about. */
import { AgentError, type ErrorCode } from '#base/error.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { AttributedEdit } from '#base/wire/files/edit-protocol.ts';
import { noFence, unusedTicket } from '#cluster/catalog/names/edit-rows.ts';
import {
  type NameRecord,
  type NameSettings,
  settingsDefault,
} from '#cluster/catalog/names/names.ts';
import type { EditBase, EditRows } from '#cluster/catalog/names/query-edits.ts';
import type { EditCalls, EditView } from '#files/names/edit/api.ts';
import { createEditMachine } from '#files/names/edit/machine.ts';
import type { ArgsOf } from '#replication/machine/api.ts';
import { pin } from '../../../replication/plan/cluster.ts';
import { type Handlers, runMachine } from '../../../replication/test-machine.ts';

/** Ends a machine that retries without a pause. */
export const callsMax = 500;

export const failing = (code: ErrorCode) => (): never => {
  throw new AgentError(code, `it is ${code}`);
};

export const copyOf = (state: CopyStatus['state'], more: Partial<CopyStatus> = {}): CopyStatus => ({
  cid: '',
  state,
  sinceMs: 0,
  attempts: 1,
  bytesDone: 0,
  bytesTotal: null,
  blocks: 1,
  lastError: null,
  ...more,
});

export const recordOf = (
  cid: string,
  version: number,
  settings: Partial<NameSettings> = {},
): NameRecord => ({
  name: 'home',
  versions: [{ cid, version, atMs: 0 }],
  settings: { ...settingsDefault, copies: { min: 2, max: 2, on: [] }, ...settings },
  rowVersion: version,
});

export const put = (path: string, more: Partial<AttributedEdit> = {}): AttributedEdit => ({
  changes: [{ type: 'put', path, cid: path, size: 1 }],
  blocks: [{ cid: path, bytes: new Uint8Array(1) }],
  expectedVersion: null,
  mustStayPrivate: false,
  idempotency: null,
  token: null,
  ...more,
});

export const keyed = (path: string, key = 'key'): AttributedEdit =>
  put(path, { idempotency: { key, requestHash: path } });

export const made = (cid: string, version = 11, moved = true) => ({ cid, version, moved });

export const viewOf = (more: Partial<EditView> = {}): EditView => ({
  self: 'a',
  incarnation: 1,
  appliedIndex: () => 0,
  leader: () => null,
  members: () => [...'abc'].map((id) => ({ peerId: id, name: `node-${id}`, role: 'worker' })),
  isReachable: () => true,
  isDraining: () => false,
  copiesDefault: () => ({ min: 2, max: 2 }),
  isSearchEnabled: () => false,
  wallMs: () => 0,
  ...more,
});

/** In the lists of nodes, each letter is one. */
const usual = {
  record: recordOf('s', 5) as NameRecord | null,
  holders: 'ab',
  takers: 'abc',
  unreachable: '',
  leader: null as string | null,
  appliedIndex: 10,
  committedIndex: 10,
  /** Replaces parts of the answer to `edits.base`. */
  base: {} as Partial<EditBase>,
};
export type World = typeof usual;

function baseOf({ record, holders, base }: World, asked: { tickets?: []; keys?: [] }): EditBase {
  const { tickets = [], keys = [] } = asked;
  return {
    record,
    pin: record && pin(record.versions[0].cid, [...holders]),
    fence: noFence,
    drained: [],
    stopping: null,
    tickets: tickets.map(() => unusedTicket),
    keys: keys.map(() => null),
    revoked: [],
    ...base,
  };
}

function rowsOf({ record }: World, { cid }: { cid: string }): EditRows {
  const holds = { cid, pin: null, count: 0, names: [], shares: 0, pinVersion: 0, rowVersion: 0 };
  return { record, names: 0, fence: 0, holds: [holds], hasTombstone: false, indexing: ['none'] };
}

/** The CID of a state is that of its base, followed by the paths of its edits. */
export function answersOf(world: World): Handlers<EditCalls> {
  return {
    query: ({ name, args }) => (name === 'edits.base' ? baseOf : rowsOf)(world, args as never),
    'catalog.catchUp': () => {
      world.appliedIndex = world.committedIndex;
    },
    propose: ({ command }) => {
      const index = ++world.committedIndex;
      const claim = command.type === 'batch' ? command.commands[0] : null;
      if (claim?.type === 'edit.claim') world.record = recordOf(claim.cid, claim.version ?? index);
      return { ok: true, index, version: null, value: unusedTicket };
    },
    'tree.holes': () => [],
    'tree.apply': ({ base, edits }) => {
      const paths = edits.map(({ changes: [first] }) =>
        first && 'path' in first ? first.path : '',
      );
      const root = edits.length === 0 ? null : [base, ...paths].join('');
      return { root, blocks: [], hasLoss: false, refusals: edits.map(() => null) };
    },
    takers: () => ({
      term: 1,
      takers: [...world.takers].map((peer) => ({
        peer,
        zone: '',
        health: 'healthy',
        bytesFree: 1e9,
      })),
    }),
    standIns: () => ({ peers: [...world.takers] }),
    take: ({ to, request }) => ({ outcomes: request.edits.map(() => made(`by ${to}`, 10)) }),
    prepare: () => copyOf('pinned'),
    endUpload: () => null,
    turn: () => ({ forMs: 3000 }),
  };
}

export function startNode(given: Partial<World> = {}) {
  const world = { ...usual, ...given };
  const answers = answersOf(world);
  const calls: { name: string; args: unknown }[] = [];
  const recording = Object.keys(answers).map((name) => [
    name,
    (args: never) => {
      if (calls.push({ name, args }) > callsMax) throw new Error('the machine does not rest');
      return answers[name as keyof EditCalls](args);
    },
  ]);
  const view = viewOf({
    appliedIndex: () => world.appliedIndex,
    leader: () => world.leader,
    isReachable: (peer) => !world.unreachable.includes(peer),
  });
  const machine = createEditMachine(view);
  const running = runMachine(machine, Object.fromEntries(recording));
  const sent = <Name extends keyof EditCalls>(name: Name) =>
    calls.filter((call) => call.name === name).map(({ args }) => args as ArgsOf<EditCalls[Name]>);

  return {
    ...running,
    shortages: machine.shortages,
    world,
    answers,
    sent,
    /** The commands of each proposal. */
    entries: () =>
      sent('propose').map(({ command }) =>
        command.type === 'batch' ? command.commands : [command],
      ),
    /** Makes a client's edit. */
    edit: (edit: AttributedEdit, withinMs = 10_000) =>
      running.ask('edit', { name: 'home', edit, withinMs }),
    /** Passes edits as another forwarder does. `timesMs` has the time limit of each. */
    take(edits: readonly AttributedEdit[], timesMs: readonly number[] = []) {
      const reply = running.ask('take', {
        name: 'home',
        ticket: { id: 'ticket', since: 7 },
        edits: edits.map((edit, at) => ({ edit, withinMs: timesMs[at] ?? 10_000 })),
      });
      return () => reply()?.outcomes;
    },
  };
}
export type TestNode = ReturnType<typeof startNode>;
