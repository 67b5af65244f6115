/** Waits until a healed fleet keeps the rules and has no incident, or throws what is wrong. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { DaemonView } from '#daemons/api.ts';
import type { ChaosNode } from '../cluster.ts';
import type { FleetFile } from './files.ts';
import { type Fleet, isOk } from './machines.ts';
import { findingsOf, type MachineReading } from './rules.ts';
import { readMachine } from './stores.ts';

/**
 * The wait ends when the findings have not become fewer for so long. The judge's own collection can
 * take a mirrored pin's blocks, and a peer needs two minutes to give that pin up.
 */
const stalledMsMax = 180_000;
const everyMs = 1500;
/** Catalogs may lag, so a loss ends the wait only if so many readings in a row show it. */
const lossReadings = 5;
const shownPerKind = 3;

/** The daemons of a machine that don't run yet, or still have a planned restart ahead. */
export async function unreadyDaemons(fleet: Fleet, node: ChaosNode): Promise<string[]> {
  const answer = await fleet.agent(node, 'GET', '/v1/daemons');
  if (!isOk(answer)) return [`no answer: the agent of ${node.name}`];
  const { daemons } = JSON.parse(answer.text) as { daemons: DaemonView[] };
  return daemons
    .filter(({ mode }) => mode === 'managed')
    .filter(({ state, pendingRestart = [] }) => state !== 'running' || pendingRestart.length > 0)
    .map(({ type, state, pendingRestart }) => {
      return `not ready: ${type} of ${node.name} is ${state}, with [${pendingRestart}] pending`;
    });
}

async function incidentsOf(fleet: Fleet, node: ChaosNode): Promise<string[]> {
  const page = await fleet.cluster.page(node);
  if (page === null) return [`no answer: the agent of ${node.name}`];
  return page.incidents.map(({ code, text }) => `incident: ${code} on ${node.name}: ${text}`);
}

const kindOf = (finding: string): string => finding.slice(0, finding.indexOf(':'));

/** A few findings of each kind, and the number of the others. */
function shortened(findings: readonly string[]): string[] {
  return [...Map.groupBy(findings, kindOf)].flatMap(([kind, all]) => {
    const more = all.length - shownPerKind;
    return [...all.slice(0, shownPerKind), ...(more > 0 ? [`${kind}: ${more} more`] : [])];
  });
}

async function examine(fleet: Fleet, files: readonly FleetFile[]) {
  const ofAll = async (ask: typeof incidentsOf): Promise<string[]> =>
    (await Promise.all(fleet.nodes.map((node) => ask(fleet, node)))).flat();
  const unrest = [...(await ofAll(unreadyDaemons)), ...(await ofAll(incidentsOf))];
  try {
    const machines = await Promise.all(fleet.nodes.map((node) => readMachine(fleet, node, files)));
    return { machines, findings: [...findingsOf(files, machines, fleet.engine), ...unrest] };
  } catch (thrown) {
    return { machines: [], findings: [(thrown as Error).message, ...unrest] };
  }
}

function keepEvidence(dir: string, evidence: object): void {
  const withLists = (_key: string, value: unknown) => (value instanceof Set ? [...value] : value);
  writeFileSync(join(dir, 'stores.json'), JSON.stringify(evidence, withLists, 1));
}

export interface Stage {
  readonly name: string;
  /** A kind of finding that the next stage waits for, because it takes long to end. */
  readonly postponed?: string;
}

/** Returns the reading that passed. The error has a line for each finding. */
export async function judge(
  fleet: Fleet,
  files: readonly FleetFile[],
  stage: Stage,
): Promise<MachineReading[]> {
  let fewest = { count: Infinity, sinceMs: performance.now() };
  let awaited = '';
  fleet.say(`judging ${stage.name}`);
  for (let losses = 0; ; await wait(everyMs)) {
    const { machines, findings: all } = await examine(fleet, files);
    const findings = all.filter((finding) => kindOf(finding) !== stage.postponed);
    if (findings.length === 0) return machines;
    const kinds = [...new Set(findings.map(kindOf))].sort();
    if (kinds.join(', ') !== awaited) fleet.say(`waiting for the end of: ${kinds.join(', ')}`);
    awaited = kinds.join(', ');
    losses = kinds.includes('lost') ? losses + 1 : 0;
    if (machines.length > 0 && findings.length < fewest.count)
      fewest = { count: findings.length, sinceMs: performance.now() };
    if (losses < lossReadings && performance.now() < fewest.sinceMs + stalledMsMax) continue;
    const statuses = await Promise.all(fleet.nodes.map((node) => fleet.cluster.page(node)));
    keepEvidence(fleet.dir, { findings, machines, statuses });
    const lines = shortened(findings).map((finding) => `${stage.name}, ${finding}`);
    throw new Error(lines.join('\n'));
  }
}
