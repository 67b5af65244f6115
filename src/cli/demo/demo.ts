/**
 * The interactive demo. It starts five agents, replicates and publishes the given files, and prints
 * a search, the links and commands to try. Ctrl-C stops all its processes.
 */

import { join } from 'node:path';
import type { Daemon, Pin } from '#api/client/index.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import { plural } from '#base/words.ts';
import { findBinary, shippedFile } from '#daemons/binaries.ts';
import { signInLink } from '../commands/ui.ts';
import { exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { programText } from '../program-name.ts';
import { createStatusLine } from '../progress.ts';
import { sizeOf, tableOf } from '../table.ts';
import { wrapForTerminal } from '../terminal.ts';
import { addParts, type DemoPart, demoPartsOf, isReplicated } from './content.ts';
import { workingDaemons } from './daemons-script.ts';
import { type DemoOptions, nodeRows, onStage, type Stage } from './harness.ts';
import type { LocalNode } from './local-cluster.ts';
import { foundText, manualQuestion, searchWhenReady, searchWordsOf } from './showcase.ts';
import { type DemoSite, publishFiles } from './site.ts';
import { actingLeader, allMastersVote, type Leader, pinOf, votersSettled } from './wait.ts';
import { gatewayName, lockDemo } from './workspace.ts';

const storing = 'storing the files';

const daemonsText = ({ cluster }: Stage, seen: readonly (readonly Daemon[])[]): string =>
  tableOf(
    ['NODE', 'DAEMON', 'PID', 'API', 'DETAIL'],
    cluster.nodes.flatMap(({ name }, i) =>
      (seen[i] ?? []).map((one) => [name, one.type, one.pid, one.url, one.finding?.detail ?? '']),
    ),
  );

/** Commands that show the copies in a holder's kubo, and pin content from there. */
function kuboText({ cluster }: Stage, [pin]: readonly Pin[]): string {
  const holder = pin?.copies.find(({ verified }) => verified)?.node ?? 'master-1';
  const { data, statusUrl } = cluster.node(holder);
  const ipfs = findBinary(['ipfs'], undefined, process.env);
  return [
    `The copies are in kubo. Try that of ${holder}, in another terminal:`,
    `  export IPFS_PATH=${join(data, 'daemons', 'ipfs', 'home')}`,
    `  ${ipfs} pin ls --type recursive --names`,
    `  ${ipfs} get ${pin?.cid ?? 'CID'} -o from-kubo`,
    `  ${programText()} pin add $(${ipfs} add -Q FILE) --url ${statusUrl} --data ${data}`,
    '',
  ].join('\n');
}

type Seen = Pick<LocalNode, 'statusUrl' | 'data' | 'pid'>;

/** After its `export` line, commands ask the master that outlives the leader. */
export function tryText({ viewer, leader }: Readonly<Record<'viewer' | 'leader', Seen>>): string {
  const data = `'${viewer.data.replaceAll("'", "'\\''")}'`;
  const agent = `BELLWETHER_URL=${viewer.statusUrl} BELLWETHER_DATA=${data}`;
  const program = programText();
  return [
    'Try this in another terminal:',
    `  export ${agent} LEADER_PID=${leader.pid()}`,
    `  ${program} status`,
    '  kill -9 $LEADER_PID',
    `  ${program} leader`,
    '',
  ].join('\n');
}

async function daemonsOfAll({ cluster, waitFor }: Stage): Promise<Daemon[][]> {
  const seen: Daemon[][] = [];
  for (const node of cluster.nodes) {
    const step = { name: 'starting the daemons', detail: () => node.name };
    seen.push(await waitFor(step, () => workingDaemons(node)));
  }
  return seen;
}

/** Adds the parts, and returns their pins once every allocated copy is verified. */
async function store(
  { cluster, leader, waitFor }: Stage,
  parts: readonly DemoPart[],
  policy: { readonly max: number; readonly index: boolean },
): Promise<Pin[]> {
  const node = cluster.node(leader.name);
  const name = storing;
  const cids = new Set<string>();
  for (const part of parts) {
    const adding = { name, detail: () => part.name };
    const { pins } = await waitFor(adding, () =>
      addParts(node.client(), [part], { min: 2, ...policy }),
    );
    for (const { cid } of pins) cids.add(cid);
  }
  const stored: Pin[] = [];
  for (const cid of cids) {
    const pin = await waitFor({ name, detail: () => 'verifying the copies' }, async () => {
      const now = await pinOf(node, cid);
      return now !== null && isReplicated(now) ? now : null;
    });
    stored.push(pin);
  }
  return stored;
}

/** Waits for a leader that may be killed: both masters vote, so a master takes over. */
const steadyLeader = ({ cluster, waitFor }: Stage, name: string): Promise<Leader> =>
  waitFor({ name, detail: () => 'waiting for the voters' }, async () => {
    const leader = await actingLeader(cluster);
    if (leader === null) return null;
    const node = cluster.node(leader.name);
    return (await allMastersVote(cluster, node)) && (await votersSettled(cluster, node)) && leader;
  });

/** The master that does not lead. It can admit machines, and survives the walk-through. */
const viewerOf = ({ cluster }: Stage, leader: Leader): LocalNode =>
  cluster.node(leader.name === 'master-2' ? 'master-1' : 'master-2');

/** What works as soon as the cluster runs. */
async function linksText(stage: Stage): Promise<string> {
  const name = 'choosing the voters';
  const leader = await steadyLeader(stage, name);
  const viewer = viewerOf(stage, leader);
  const signingIn = { name, detail: () => 'signing in' };
  const link = await stage.waitFor(signingIn, () => signInLink(viewer.client()));
  return [
    'Two masters, two workers and a leecher are running.\n',
    `Dashboard: ${link}\n`,
    `S3: ${viewer.s3Url} ('${programText()} api-token create --s3' makes a key)\n`,
    `${leader.name} leads. ${tryText({ viewer, leader: stage.cluster.node(leader.name) })}`,
  ].join('');
}

const filesIn = (parts: readonly DemoPart[]): number =>
  parts.reduce((sum, { tree }) => sum + tree.files, 0);

function storedText(
  parts: readonly DemoPart[],
  pins: readonly Pin[],
  site: DemoSite | null,
): string {
  const size = sizeOf(parts.reduce((sum, { tree }) => sum + tree.bytes, 0));
  const verified = Math.min(...pins.map((pin) => pin.verified ?? 0));
  return (
    `They store ${plural(filesIn(parts), 'file')} (${size}) in ${verified} verified copies.\n` +
    (site === null ? '' : `The files as a site: ${site.url}\n`)
  );
}

/** Waits for the index, and returns a search. */
async function searchText(
  stage: Stage,
  parts: readonly DemoPart[],
  areOwn: boolean,
): Promise<string> {
  const words = areOwn ? searchWordsOf(parts) : manualQuestion;
  // The viewer's model is then loaded when the walk-through searches.
  const node = viewerOf(stage, stage.leader).name;
  const found = await searchWhenReady(stage, { words, node, areOwn, files: filesIn(parts) });
  return foundText(words, found);
}

/** Stores and publishes the files, and shows what came of it. */
async function fill(
  stage: Stage,
  parts: readonly DemoPart[],
  options: DemoOptions,
  own: Io,
): Promise<void> {
  const { cluster, waitFor } = stage;
  const inKubo = options.engine !== 'embedded';
  if (options.daemons || inKubo) {
    const seen = await daemonsOfAll(stage);
    if (!options.json) own.out(`${daemonsText(stage, seen)}\n`);
  }
  // Edits of a name are indexed only if the name is, so it is searched in place of its parts.
  const isSplit = parts[0]?.path !== options.files;
  // Followers get only the pins that may be everywhere.
  const max = options.daemons ? copiesMax : 3;
  const pins = await store(stage, parts, { max, index: !isSplit });
  const areOwn = options.files !== shippedFile('docs');
  const files = { path: options.files, areOwn, cacheFolder: stage.folder, index: isSplit };
  const publishing = { name: storing, detail: () => 'publishing them' };
  const { site } = await waitFor(publishing, async () => ({
    site: await publishFiles(cluster.node(gatewayName).client(), files, own),
  }));
  if (isSplit && site === null) await store(stage, parts, { max, index: true });
  if (options.json) {
    const leader = await steadyLeader(stage, publishing.name);
    const { s3Url } = cluster.node(gatewayName);
    const nodes = nodeRows(cluster);
    own.out(`${JSON.stringify({ ok: true, nodes, leader, pins, site, s3Url })}\n`);
  } else {
    own.out(wrapForTerminal(storedText(parts, pins, site)));
    const summary = wrapForTerminal(await searchText(stage, parts, areOwn));
    const kubo = inKubo ? `\n${kuboText(stage, pins)}` : '';
    own.out(`${summary}${kubo}`);
  }
}

export async function runDemo(options: DemoOptions, io: Io): Promise<number> {
  const parts = await demoPartsOf(options.files, io);
  const bytes = parts.reduce((sum, { tree }) => sum + tree.bytes, 0);
  const unlock = lockDemo();
  const progress = createStatusLine(io);
  const afterProgress = (write: Io['out']) => (text: string) => {
    progress.end();
    write(text);
  };
  const own: Io = { ...io, out: afterProgress(io.out), err: afterProgress(io.err) };
  const say = (text: string): void => own.err(`${text}\n`);
  try {
    await onStage({ ...options, bytes, usualPorts: true, say, progress }, own, async (stage) => {
      if (!options.json) own.out(wrapForTerminal(await linksText(stage)));
      await fill(stage, parts, options, own).catch((thrown: unknown) => {
        // The export line invites the user to kill the leader at once.
        const isInvited = !options.json && stage.cluster.nodes.some((node) => !node.alive());
        if (!isInvited) throw thrown;
        say("An agent has ended, so the demo's own files may be incomplete. The others go on.");
      });
      if (!options.json) own.out('\nCtrl-C stops all five agents.\n');
      const signal = await stage.untilInterrupted();
      say(`\n${signal}: stopping the five agents ...`);
    });
    return exitCodes.ok;
  } finally {
    unlock();
  }
}
