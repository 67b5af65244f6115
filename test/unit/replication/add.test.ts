import { hash } from 'node:crypto';
import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Command, CommandResult, Envelope } from '#base/wire/cluster/command.ts';
import { simpleCommandsOf } from '#base/wire/files/adds-command.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { AddEntry } from '#content/api.ts';
import { type AddingDeps, type AddOptions, createAdding, type PlanAdd } from '#replication/add.ts';
import type { AddEvent } from '#replication/holder/api.ts';
import { createTasks } from '#replication/tasks.ts';
import { createFakeEngine } from './fake-engine.ts';

async function* noEntries() {}

async function* emptyFiles(...paths: string[]) {
  for (const path of paths) yield { path, content: (async function* () {})() };
}

/** An engine that has a copy of what is added. */
function knowingEngine() {
  const engine = createFakeEngine();
  const add: typeof engine.add = async (...args) => ({
    ...(await engine.add(...args)),
    isNew: false,
  });
  return { ...engine, add };
}

/** Where nothing else is said the pin is made, and nothing was known of the content. */
function addingWith(change: Partial<AddingDeps>) {
  const adding = createAdding({
    engine: createFakeEngine(),
    tasks: createTasks(() => 0),
    node: 'me',
    wallMs: () => 0,
    appliedIndex: () => 1,
    isPinned: async () => true,
    metadataOf: async () => null,
    place: async () => ({
      others: [],
      settle: async () => ({ peers: [], term: 1 }),
      end: () => undefined,
    }),
    hostsOf: (members) => members.map((peer) => `host of ${peer}`),
    openRelay: async () => null,
    onAdd: () => undefined,
    propose: async () => ({ ok: true, index: 6, version: null, value: null }),
    ...change,
  });
  return {
    add: (entries: AsyncIterable<AddEntry>, options: AddOptions, plan = pinRoot) =>
      adding.add(entries, options, plan),
  };
}

const pinRoot: PlanAdd<null> = async ([{ cid, commands }]) => ({
  commands: [pinPut(cid, {}), ...commands],
  result: () => null,
});

test('a repeat at another time is the same request, for another pin it is not', async () => {
  let nowMs = 0;
  const asked: Envelope['idempotency'][] = [];
  const adding = addingWith({
    wallMs: () => nowMs++,
    propose: async (_command, { idempotency }) => {
      asked.push(idempotency);
      return { ok: true, index: 2, version: null, value: null };
    },
  });
  const options = { name: 'a', bytesTotal: null, min: 1, max: 2 };
  for (const more of [{}, {}, { max: 3 }, { idempotencyKey: null }])
    await adding.add(noEntries(), { ...options, idempotencyKey: 'k', ...more });
  const [first, repeat, other, none] = asked;
  expect(first?.key).toBe('k');
  expect(repeat).toEqual(first);
  expect(other?.requestHash).not.toBe(first?.requestHash);
  expect(none).toBeNull();
});

/** What the holder is told about one add. */
async function eventsOf(change: Partial<AddingDeps>): Promise<AddEvent[]> {
  const events: AddEvent[] = [];
  const adding = addingWith({ ...change, onAdd: (event) => events.push(event) });
  const options = { name: 'a', bytesTotal: null, idempotencyKey: null };
  await Promise.allSettled([adding.add(noEntries(), options)]);
  return events;
}

test('the holder learns of an add before its pin is proposed, and of the entry', async () => {
  expect(await eventsOf({})).toMatchObject([
    { type: 'add-stored', roots: [{ cid: 'bafyadded', isNew: true }] },
    { type: 'add-ended', cids: ['bafyadded'], end: { type: 'committed', index: 6 } },
  ]);
  const refusal = { ok: false, index: 7, code: 'conflict', detail: 'the key came before' } as const;
  const [, ended] = await eventsOf({ propose: async () => refusal });
  expect(ended).toMatchObject({ end: { type: 'refused', index: 7 } });
});

test.each([
  ['no-quorum', 'refused'],
  ['overloaded', 'refused'],
  ['unauthorized', 'refused'],
  ['needs-confirmation', 'refused'],
  ['outcome-unknown', 'unknown'],
  ['session-expired', 'unknown'],
  ['stopped', 'unknown'],
] as const)('an add that fails with %s ends as %s', async (code, type) => {
  const [, ended] = await eventsOf({
    propose: () => Promise.reject(new AgentError(code, 'no pin')),
  });
  expect(ended).toMatchObject({ end: { type } });
});

test('an add that cannot read the catalog ends as refused', async () => {
  const metadataOf = () => Promise.reject(new AgentError('overloaded', 'too many readers'));
  expect((await eventsOf({ metadataOf, engine: knowingEngine() }))[1]).toMatchObject({
    end: { type: 'refused' },
  });
});

test('an old Idempotency-Key of a removed pin is a conflict, and makes no pin', async () => {
  const adding = addingWith({
    appliedIndex: () => 200,
    isPinned: async () => false,
    propose: async () => ({ ok: true, index: 100, version: 1, value: null }),
  });
  const options = { name: 'a', bytesTotal: null, min: 1, max: 2, idempotencyKey: 'k' };
  await expect(adding.add(noEntries(), options)).rejects.toMatchObject({ code: 'conflict' });
});

test.each([
  ['of the folder that is the root', ['folder/a.txt', 'folder/b/c.txt'], 'a.txt\nb/c.txt'],
  ['of several entries', ['a.txt', 'b/c.txt'], 'a.txt\nb/c.txt'],
])('metadata has the paths below the CID: %s', async (_, paths, text) => {
  const proposed: Command[] = [];
  const adding = addingWith({
    propose: async (command) => {
      proposed.push(command);
      return { ok: true, index: 2, version: null, value: null };
    },
  });
  const options = { name: 'a', bytesTotal: null, min: 1, max: 2, idempotencyKey: null };
  await adding.add(emptyFiles(...paths), options);
  expect(proposed).toMatchObject([{ commands: [{ type: 'pin.put' }, { value: { text } }] }]);
});

const expectsNoRow = (command: Command) =>
  simpleCommandsOf(command).some((part) => part.type === 'index.put' && part.expectedVersion === 0);
const rowIsThere = {
  ok: false,
  index: 1,
  code: 'conflict',
  detail: 'it exists',
  version: 1,
} as const;

test('metadata that somebody else wrote of the same content stays', async () => {
  const types = async (there: Record<string, unknown> | null) => {
    let made: Command | null = null;
    const adding = addingWith({
      metadataOf: async () => there,
      propose: async (command) => {
        if (there !== null && expectsNoRow(command)) return rowIsThere;
        made = command;
        return { ok: true, index: 2, version: null, value: null };
      },
    });
    await adding.add(noEntries(), { name: 'a', bytesTotal: null, idempotencyKey: null });
    return (made as unknown as { commands: Command[] }).commands.map(({ type }) => type);
  };
  expect(await types({ title: 'x' })).toEqual(['pin.put']);
  for (const ours of [null, { addedAtMs: 5 }])
    expect(await types(ours)).toEqual(['pin.put', 'index.put']);
});

/** An add whose holders are known, and the entries that it proposes. */
function allocating(answer: (key?: string) => CommandResult, change: Partial<AddingDeps> = {}) {
  const entries: { types: string[]; key: string | undefined }[] = [];
  const adding = addingWith({
    place: async () => ({
      others: ['b'],
      settle: async () => ({ peers: ['me', 'b'], term: 3 }),
      end: () => undefined,
    }),
    propose: async (command, { idempotency }) => {
      const types = command.type === 'batch' ? command.commands.map(({ type }) => type) : [];
      entries.push({ types, key: idempotency?.key });
      return answer(idempotency?.key);
    },
    ...change,
  });
  const options = { name: 'a', bytesTotal: null, idempotencyKey: 'k' };
  return { entries, add: () => adding.add(noEntries(), options) };
}
const committed = { ok: true, index: 6, version: null, value: null } as const;

test('one entry carries the pin, its metadata and its allocation', async () => {
  const engine = createFakeEngine();
  const stored = vi.spyOn(engine, 'add');
  const { entries, add } = allocating(() => committed, { engine });
  await add();
  expect(stored.mock.calls[0]?.[3]).toEqual(['host of b']);
  expect(entries).toEqual([{ types: ['pin.put', 'index.put', 'allocation.set'], key: 'k' }]);
});

test('content that was added before keeps its allocation', async () => {
  const { entries, add } = allocating(() => committed, {
    engine: knowingEngine(),
    metadataOf: async () => ({ addedAtMs: 1 }),
  });
  await add();
  expect(entries).toMatchObject([{ types: ['pin.put', 'index.put'] }]);
});

test('an add whose allocation is refused goes on without it, under the same key each time', async () => {
  const detail = 'command 2 of the batch (allocation.set): the cluster is paused';
  // The log answers a repeated key as it did the first time.
  const { entries, add } = allocating((key) =>
    key === 'k' ? { ok: false, index: 5, code: 'conflict', detail } : committed,
  );
  await add();
  await add();
  expect(entries.map(({ types }) => types.length)).toEqual([3, 2, 2, 2]);
  expect(entries[1]?.key).toBe(entries[3]?.key);
  expect(entries[1]?.key).not.toBe('k');
});

test('a repeat finds the result under the keys that release 0.5.0 has used', async () => {
  const refusal = { ok: false, index: 5, code: 'conflict' } as const;
  const paused = { ...refusal, detail: 'command 2 of the batch (allocation.set): paused' };
  const second = hash('sha256', '2 k');
  const stored = new Map<unknown, CommandResult>([
    ['k', paused],
    [`unallocated ${hash('sha256', 'k')}`, { ...refusal, detail: 'moved', version: 4 }],
    [second, paused],
    [`unallocated ${hash('sha256', second)}`, committed],
  ]);
  const { entries, add } = allocating((key) => stored.get(key) ?? committed);
  await add();
  expect(entries.map(({ key }) => key)).toEqual([...stored.keys()]);
});

test('a plan that refuses frees the blocks, and one with nothing to commit keeps them', async () => {
  const events: AddEvent[] = [];
  const adding = addingWith({
    onAdd: (event) => events.push(event),
    propose: () => expect.unreachable(),
  });
  const options = { name: 'a', bytesTotal: null, idempotencyKey: null };
  const refuse = () => Promise.reject(new AgentError('conflict', 'the name has moved'));
  await expect(adding.add(noEntries(), options, refuse)).rejects.toThrow('has moved');
  expect(events.at(-1)).toMatchObject({ end: { type: 'refused' } });
  await adding.add(noEntries(), options, async () => ({ commands: [], result: () => null }));
  expect(events.at(-1)).toMatchObject({ end: { type: 'committed', index: 1 } });
});

test('an add is planned again after a conflict, and its outcome is that of the last entry', async () => {
  const outdated = { ok: false, index: 5, code: 'conflict', detail: 'moved', version: 4 } as const;
  const results: CommandResult[] = [outdated, committed];
  const [, ended] = await eventsOf({ propose: async () => results.shift() ?? outdated });
  expect(ended).toMatchObject({ end: { type: 'committed', index: 6 } });
});

test('an entry is not tried again once the other member has lost its copy', async () => {
  const steps: string[] = [];
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const adding = addingWith({
    propose: async () => {
      steps.push('entry');
      throw new AgentError('no-quorum', 'no leader');
    },
    openRelay: async () => ({
      send: async () => {
        now.mockReturnValue(60_000);
        return [{ cid: 'bafkreielsewhere', bytes: 1, blocks: 1, files: 1 }];
      },
      renew: () => Promise.reject(new AgentError('unavailable', 'its copy is gone')),
      release: () => steps.push('release'),
      confirm: () => expect.unreachable(),
    }),
  });
  const added = adding.add(noEntries(), { bytesTotal: 1, idempotencyKey: null });
  await expect(added).rejects.toThrow('its copy is gone');
  expect(steps).toEqual(['entry']);
});

test('an add that another member has stored succeeds only if that confirms it after the entry', async () => {
  const steps: string[] = [];
  const adding = addingWith({
    onAdd: ({ type }) => steps.push(type),
    propose: async () => {
      steps.push('entry');
      return { ok: true, index: 6, version: null, value: null };
    },
    openRelay: async () => ({
      send: async () => [{ cid: 'bafkreielsewhere', bytes: 1, blocks: 1, files: 1 }],
      renew: () => expect.unreachable(),
      release: () => expect.unreachable(),
      confirm: async (cids) => {
        steps.push(`confirm ${cids}`);
        throw new AgentError('outcome-unknown', 'gone');
      },
    }),
  });
  const added = adding.add(noEntries(), { bytesTotal: 1, idempotencyKey: null });
  await expect(added).rejects.toMatchObject({ code: 'outcome-unknown' });
  expect(steps).toEqual(['entry', 'confirm bafkreielsewhere']);
});
