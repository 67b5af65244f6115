/**
 * The rules of the profile `fleet`: what the clients' history promises for each file, and whether
 * a reading of the stores keeps that promise. The functions are pure.
 */

export const engines = ['ipfs-cluster', 'kubo', 'embedded'] as const;
export type Engine = (typeof engines)[number];

/** An agent on the engine kubo refuses to run beside ipfs-cluster, which would remove its pins. */
export const hasPeers = (engine: Engine): boolean => engine !== 'kubo';

/** Each acknowledged file has at least this many whole copies on masters and workers. */
export const copiesMin = 2;

export interface Request {
  readonly type: 'pin' | 'unpin';
  readonly through: 'bellwether' | 'ipfs-cluster';
  /** `unknown`: it may take effect at any later time. `quiet`: done, in a fleet without faults. */
  readonly outcome: 'done' | 'unknown' | 'quiet';
  /** When it was answered. */
  readonly atMs?: number;
}

export type Step =
  | Request
  /** Bellwether's catalog was seen to list the file. */
  | { readonly type: 'listed' }
  /** The cluster was restored on new machines, from a backup that had or lacked the file. */
  | { readonly type: 'restored'; readonly isPinned: boolean };

export interface FileHistory {
  readonly cid: string;
  /** In order. Each request began after the one before it had ended. */
  readonly steps: readonly Step[];
  /** The machine in whose kubo a user has pinned the file, or null. */
  readonly ownPinOn: string | null;
  /** The machine whose kubo keeps the blocks in MFS, for pins by CID; or null. */
  readonly sourceOn: string | null;
  /** The machines that lost power before their agent had noted a pin from ipfs-cluster. */
  readonly unnotedOn?: readonly string[];
}

/** What one machine has, as CIDs of the clients' files. */
export interface MachineReading {
  readonly name: string;
  /** Its copies don't count. */
  readonly isFollower: boolean;
  readonly catalog: ReadonlySet<string>;
  readonly pinset: ReadonlySet<string>;
  /** The entries of the pinset that are allocated to named peers, and so never to a follower. */
  readonly allocated?: ReadonlySet<string>;
  readonly kuboPins: ReadonlySet<string>;
  /** The files that are whole in kubo after its garbage collection. */
  readonly inKubo: ReadonlySet<string>;
  /** The files that are whole in the store of the machine's engine. */
  readonly inStore: ReadonlySet<string>;
}

/** `offered`: only ipfs-cluster has acknowledged the pin, and a crash may make it forget. */
export type Fate = 'absent' | 'kept' | 'removed' | 'offered' | 'either';

function fateAfterRequest(fate: Fate, { type, through, outcome }: Request): Fate {
  const isGone = fate === 'absent' || fate === 'removed';
  const isCertain = outcome === 'quiet' || (outcome === 'done' && through === 'bellwether');
  if (isCertain) return type === 'pin' ? 'kept' : 'removed';
  if (type === 'unpin') return isGone ? fate : 'either';
  return isGone ? 'offered' : fate;
}

function fateAfter(fate: Fate, step: Step): Fate {
  if (step.type === 'listed') return fate === 'offered' ? 'kept' : fate;
  if (step.type === 'restored') return step.isPinned ? 'kept' : 'removed';
  return fateAfterRequest(fate, step);
}

const isRequest = (step: Step): step is Request => step.type === 'pin' || step.type === 'unpin';

const sinceRestore = (steps: readonly Step[]): readonly Step[] =>
  steps.slice(
    Math.max(
      0,
      steps.findLastIndex(({ type }) => type === 'restored'),
    ),
  );

/** The manual's 10 s for the error of clocks. */
const concurrentMs = 10_000;

export const isClusterPinSince = (step: Step, sinceMs: number): boolean =>
  step.type === 'pin' && step.through === 'ipfs-cluster' && (step.atMs ?? -Infinity) > sinceMs;

/** Only clocks order a pin in ipfs-cluster and a removal here, so in doubt the pin stays. */
function mayLoseToClusterPin(steps: readonly Step[]): boolean {
  const removal = steps
    .filter(isRequest)
    .findLast(({ type, through }) => type === 'unpin' && through === 'bellwether');
  return steps.some((step) => isClusterPinSince(step, (removal?.atMs ?? Infinity) - concurrentMs));
}

/** What Bellwether must have in the end. With a mirror, ipfs-cluster's users have no say in it. */
export function fateOf(steps: readonly Step[], engine: Engine): Fate {
  const counted = sinceRestore(steps).filter(
    (step) => engine === 'ipfs-cluster' || !isRequest(step) || step.through === 'bellwether',
  );
  const fate = counted.reduce(fateAfter, 'absent');
  const opposite = fate === 'kept' ? 'unpin' : 'pin';
  const mayComeLate = counted.some(
    (step) => isRequest(step) && step.outcome === 'unknown' && step.type === opposite,
  );
  return mayComeLate || (fate === 'removed' && mayLoseToClusterPin(counted)) ? 'either' : fate;
}

/** Whether a user of ipfs-cluster has asked for the file. */
const wasOffered = (steps: readonly Step[]): boolean =>
  sinceRestore(steps).some((step) => step.type === 'pin' && step.through === 'ipfs-cluster');

type Part = Exclude<keyof MachineReading, 'name' | 'isFollower' | 'allocated'>;

const having = (machines: readonly MachineReading[], part: Part, cid: string): string[] =>
  machines.filter((machine) => machine[part].has(cid)).map(({ name }) => name);

function* agreementFindings(cid: string, machines: readonly MachineReading[]) {
  for (const part of ['catalog', 'pinset'] as const) {
    const names = having(machines, part, cid);
    if (names.length > 0 && names.length < machines.length)
      yield `diverged: ${cid} is in the ${part} only on [${names}]`;
  }
}

function* pinnedFindings(cid: string, machines: readonly MachineReading[], engine: Engine) {
  if (hasPeers(engine) && having(machines, 'pinset', cid).length === 0)
    yield `not shared: no pinset has ${cid}`;
  const counted = machines.filter(({ isFollower }) => !isFollower);
  const holders = having(counted, 'inStore', cid);
  if (holders.length < copiesMin) yield `short: ${cid} is whole only on [${holders}]`;
}

function* leftInKuboFindings(file: FileHistory, machines: readonly MachineReading[]) {
  const { cid, ownPinOn, sourceOn, unnotedOn = [] } = file;
  const others = machines.filter(({ name }) => name !== ownPinOn && !unnotedOn.includes(name));
  const pinners = having(others, 'kuboPins', cid);
  const keepers = having(others, 'inKubo', cid).filter((name) => name !== sourceOn);
  if (pinners.length > 0)
    yield `not unpinned: the removed ${cid} is pinned in kubo on [${pinners}]`;
  else if (keepers.length > 0) yield `not freed: the removed ${cid} outlasts a gc on [${keepers}]`;
}

function* ownPinFindings({ cid, ownPinOn }: FileHistory, machines: readonly MachineReading[]) {
  const owner = machines.find(({ name }) => name === ownPinOn);
  if (owner !== undefined && !(owner.kuboPins.has(cid) && owner.inKubo.has(cid)))
    yield `own pin gone: the kubo of ${owner.name} lacks its user's pin of ${cid}`;
}

function* fileFindings(file: FileHistory, machines: readonly MachineReading[], engine: Engine) {
  const { cid, steps } = file;
  const fate = fateOf(steps, engine);
  const isPinned = having(machines, 'catalog', cid).length > 0;
  yield* agreementFindings(cid, machines);
  yield* ownPinFindings(file, machines);
  if (isPinned) {
    if (fate === 'removed' || fate === 'absent') yield `came back: ${cid} is in the catalog`;
    else yield* pinnedFindings(cid, machines, engine);
    return;
  }
  if (fate === 'kept') {
    yield `lost: ${cid} was acknowledged, and no catalog has it`;
    return;
  }
  // A mirror removes only the entries that it made.
  if (engine !== 'ipfs-cluster' && wasOffered(steps)) return;
  const listers = having(machines, 'pinset', cid);
  if (listers.length > 0)
    yield `still listed: ${cid} is in no catalog, but in pinsets [${listers}]`;
  // A service that forgets a pin leaves it in kubo, so only a removal promises the space.
  else if (fate === 'removed') yield* leftInKuboFindings(file, machines);
}

/** A follower holds nothing for an entry of other peers that the services have lost since. */
function withoutIdleEntries(machine: MachineReading, all: readonly MachineReading[]) {
  const isLost = (cid: string) => all.every((one) => one.isFollower || !one.pinset.has(cid));
  const isIdle = (cid: string) => machine.isFollower && machine.allocated?.has(cid) && isLost(cid);
  return { ...machine, pinset: new Set([...machine.pinset].filter((cid) => !isIdle(cid))) };
}

/** Every broken promise. Each text begins with its kind and a colon. */
export function findingsOf(
  files: readonly FileHistory[],
  readings: readonly MachineReading[],
  engine: Engine,
): string[] {
  const machines = readings.map((machine) => withoutIdleEntries(machine, readings));
  return files.flatMap((file) => [...fileFindings(file, machines, engine)]);
}
