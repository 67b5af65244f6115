/**
 * Checks that all nodes share one history. Whatever a node applies is committed. The first node to
 * apply an index defines it, and all others must have the same bytes there and get the same result.
 * That result comes from the oracle or a real catalog, which must agree. Every acknowledged entry
 * must be in the log of every leader of a later term.
 */
import { present } from '#base/assert.ts';
import type { LogIndex, PeerId, Term } from '#base/brand.ts';
import { decodeResult } from '#base/wire/cluster/command.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { AppliedResult } from '#cluster/catalog/api.ts';
import type { PersistJob } from '#cluster/consensus/api.ts';
import type { Fail } from './failure.ts';
import { createOracle, type Oracle } from './oracle.ts';
import { createRealCatalogs, type RealCatalogs } from './real-catalogs.ts';
import type { SimNode } from './sim-node-api.ts';

export interface LogChecks {
  readonly oracle: Oracle;
  readonly catalogs: RealCatalogs;
  /** Returns the result that every node must get when it applies this entry. */
  apply(id: PeerId, entry: Entry): AppliedResult;
  onStart(node: SimNode): void;
  onPersist(node: SimNode, job: PersistJob): void;
  /** An entry was acknowledged to a client while the answering node was in `term`. */
  onAcknowledged(index: LogIndex, term: Term): void;
  onLeader(node: SimNode, term: Term): void;
  /** Highest acknowledged index. */
  acknowledged(): LogIndex;
  entryAt(index: LogIndex): Entry | null;
  resultAt(index: LogIndex): Uint8Array | null;
  /** After entry `index` it goes on from a state whose end is lost, as the agent makes it. */
  revive(index: LogIndex, endsPause: boolean): void;
  /** Everything that was committed, with its answers. */
  history(): readonly Committed[];
}

export interface Committed {
  readonly entry: Entry;
  /** null only while a real catalog is asked. */
  answer: AppliedResult | null;
  readonly by: PeerId;
}

/** The earlier history that a new epoch continues. */
export type Past = Pick<LogChecks, 'history' | 'acknowledged'>;

/** The log of a node as it has it in memory, synced or not. */
interface Mirror {
  base: LogIndex;
  /** Hash by index. */
  hashes: string[];
}

const sameBytes = (a: Uint8Array, b: Uint8Array): boolean =>
  a === b || (a.length === b.length && Buffer.compare(a, b) === 0);

const textOf = (result: Uint8Array): string =>
  result.length === 0 ? 'nothing' : JSON.stringify(decodeResult(result));

/** `replicas`: of the real catalog. */
export function createLogChecks(fail: Fail, replicas: number, past: Past | null = null): LogChecks {
  const oracle = createOracle();
  const committed: Committed[] = [];
  const mirrors = new Map<PeerId, Mirror>();
  const acknowledgedIn = new Map<Term, LogIndex>();
  let acknowledged: LogIndex = past?.acknowledged() ?? 0;
  const catalogs = createRealCatalogs({ history: committed, oracle, onAnswer, fail, replicas });
  for (const { entry, answer, by } of past?.history() ?? []) {
    committed.push({ entry, answer, by });
    if (oracle.take(entry) === null && answer !== null) oracle.compare(answer.result);
  }

  function define(id: PeerId, entry: Entry): AppliedResult {
    const { index } = entry;
    if (index !== committed.length + 1)
      fail('history', `${id} applied ${index} after ${committed.length}`);
    const result = oracle.take(entry);
    const known: Committed = { entry, answer: result && { index, result }, by: id };
    committed.push(known);
    if (result === null) catalogs.reach(index);
    return present(known.answer, `the answer to entry ${index}`);
  }

  /** A real catalog has come to an entry. */
  function onAnswer(answer: AppliedResult): void {
    const { index, result } = answer;
    const known = present(committed[index - 1], `the committed entry ${index}`);
    if (known.answer === null) {
      known.answer = answer;
      const complaint = oracle.compare(result);
      if (complaint !== null) fail('answer', `entry ${index}, ${textOf(result)}: ${complaint}`);
    } else if (!sameBytes(known.answer.result, result))
      fail('answer', `entry ${index}: ${textOf(result)}, not ${textOf(known.answer.result)}`);
  }

  function apply(id: PeerId, entry: Entry): AppliedResult {
    const known = committed[entry.index - 1];
    if (known === undefined) return define(id, entry);
    const { entry: other, by } = known;
    const same =
      other.hash === entry.hash && other.term === entry.term && sameBytes(other.data, entry.data);
    if (!same)
      fail(
        'committed-prefix',
        `entry ${entry.index}: ${id} applied term ${entry.term} ${entry.hash.slice(0, 8)}, ` +
          `${by} had applied term ${other.term} ${other.hash.slice(0, 8)}`,
      );
    return present(known.answer, `the answer to entry ${entry.index}`);
  }

  return {
    oracle,
    catalogs,
    apply,
    onStart: (node) => {
      const { snapshot, entries } = node.disk.durable();
      const mirror: Mirror = { base: snapshot?.index ?? 0, hashes: [] };
      mirror.hashes[mirror.base] = snapshot?.hash ?? '';
      for (const entry of entries) mirror.hashes[entry.index] = entry.hash;
      mirrors.set(node.id, mirror);
    },
    onPersist: (node, job) => {
      const mirror = mirrors.get(node.id);
      if (mirror === undefined) return;
      if (job.installSnapshot !== null) {
        const { index, hash } = job.installSnapshot.meta;
        mirror.base = index;
        mirror.hashes = [];
        mirror.hashes[index] = hash;
      }
      if (job.cutBackTo !== null) mirror.hashes.length = job.cutBackTo + 1;
      for (const entry of job.append) mirror.hashes[entry.index] = entry.hash;
    },
    onAcknowledged: (index, term) => {
      acknowledged = Math.max(acknowledged, index);
      acknowledgedIn.set(term, Math.max(acknowledgedIn.get(term) ?? 0, index));
    },
    onLeader: (node, term) => {
      let due: LogIndex = 0;
      for (const [inTerm, index] of acknowledgedIn) if (inTerm < term) due = Math.max(due, index);
      const mirror = mirrors.get(node.id);
      if (mirror === undefined || due === 0 || mirror.base >= due) return;
      const wanted = committed[due - 1]?.entry.hash;
      if (mirror.hashes[due] !== wanted)
        fail(
          'acknowledged-lost',
          `${node.id} leads term ${term} without entry ${due} that was acknowledged ` +
            `(its log ends at ${mirror.hashes.length - 1})`,
        );
    },
    acknowledged: () => acknowledged,
    entryAt: (index) => committed[index - 1]?.entry ?? null,
    resultAt: (index) => committed[index - 1]?.answer?.result ?? null,
    revive: (index, endsPause) => {
      if (endsPause) oracle.endPause(index);
      catalogs.revive(index, endsPause);
    },
    history: () => committed,
  };
}
