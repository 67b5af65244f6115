/**
 * The interactive demo. It starts five agents, replicates and publishes the given files, and prints
 * the leader, the copies, a link, a search and commands to try. Ctrl-C stops all its processes.
 */

import { join } from 'node:path';
import { errorText } from '../../base/error.ts';
import { plural } from '../../base/words.ts';
import type { Client, Daemon, Pin } from '../../client/index.ts';
import { findBinary, shippedFile } from '../../daemons/binaries.ts';
import type { Context } from '../command.ts';
import { copiesText, holdersText } from '../commands/pin.ts';
import { hitsText } from '../commands/search.ts';
import { signInLink } from '../commands/ui.ts';
import { exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { treeOf } from '../local-tree.ts';
import { programText } from '../program-name.ts';
import { SecretsError } from '../publish-guard.ts';
import { createSync } from '../sync/sync-folder.ts';
import { sizeOf, tableOf } from '../table.ts';
import type { Part } from './content.ts';
import { addParts, partsOf, waitForPins } from './content.ts';
import { allWork } from './daemons-script.ts';
import type { DemoOptions } from './harness.ts';
import { nodeRows, onStage, type Stage } from './harness.ts';
import type { LocalCluster, LocalNode } from './local-cluster.ts';
import { actingLeader, until, votersOf } from './wait.ts';
import { demoTiming, lockDemo, viewerName } from './workspace.ts';

const copies = { min: 2, max: 3 };
const replicatedMsMax = 120_000;

/** Embeddings may take longer. The demo goes on without them. */
const indexedMsMax = 30_000;

/** A question for the manual. For other files, the words in the name of the first one. */
function demoWords(parts: readonly Part[], isManual: boolean): string {
  if (isManual) return 'what happens when the leader dies';
  const [first] = parts;
  const file = first?.tree.items.find(({ type }) => type === 'file')?.path || first?.name || '';
  const words = file.replace(/\.\w+$/, '').match(/[\p{L}\p{N}]+/gu);
  return words?.slice(-4).join(' ') ?? 'file';
}

/** Asks the leecher about the files that were added. */
async function searchText(cluster: LocalCluster, words: string): Promise<string> {
  const node = cluster.node('leecher-1');
  const indexing = async (asked = node) => (await asked.client().getStatus()).indexing;
  const isSettled = async (): Promise<true | null> => {
    const { pending, indexed } = await indexing();
    const all = await Promise.all(cluster.living().map((each) => indexing(each)));
    // Without a model, the embeddings stay pending.
    const lacksModel = all.some(({ embedder }) => embedder.state === 'unavailable');
    return indexed > 0 && (pending === 0 || lacksModel) ? true : null;
  };
  await until('the index', indexedMsMax, isSettled, 250).catch(() => undefined);
  const { hits, notice } = await node.client().searchFiles({ q: words, limit: 3 });
  const { pending } = await indexing();
  const notes = [notice, pending > 0 && `still indexing ${plural(pending, 'pin')}`].filter(Boolean);
  const note = notes.length === 0 ? '' : `(${notes.join('; ')})\n`;
  return `Search for "${words}", answered by ${node.name}:\n\n${hitsText(hits)}${note}`;
}

function nodesText(stage: Stage, leader: string): string {
  return tableOf(
    ['NODE', 'ROLE', 'LEADS', 'PID', 'API URL', 'DATA'],
    stage.cluster.nodes.map((node) => [
      node.name,
      node.role,
      node.name === leader ? 'yes' : '',
      node.pid(),
      node.statusUrl,
      node.data,
    ]),
  );
}

const pinsText = (pins: readonly Pin[]): string =>
  tableOf(
    ['NAME', 'SIZE', 'COPIES', 'WHERE', 'CID'],
    pins.map((pin) => [pin.name, sizeOf(pin.bytes), copiesText(pin), holdersText(pin), pin.cid]),
  );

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
    '\n',
  ].join('\n');
}

type Seen = Pick<LocalNode, 'statusUrl' | 'data' | 'pid'>;

/**
 * Each command names its agent, since BELLWETHER_URL may point to another cluster. None asks the
 * leader, which the walk-through kills.
 */
export function tryText(
  { viewer, leader, leecher }: Readonly<Record<'viewer' | 'leader' | 'leecher', Seen>>,
  cid: string,
  heir: string,
  words: string,
): string {
  const program = programText();
  const url = ` --url ${viewer.statusUrl}`;
  const token = `${url} --data ${viewer.data}`;
  return [
    'Try, in another terminal:',
    `  ${program} status${url}`,
    `  ${program} search ${words} --url ${leecher.statusUrl}`,
    `  ${program} pin status ${cid}${url}`,
    `  ${program} get ${cid} -o back --url ${leecher.statusUrl}`,
    `  ${program} index put knowledge_graph hello '{"to":"world"}'${token}`,
    `  ${program} switchover --to ${heir}${token}   # a master then takes over again`,
    `  kill -9 ${leader.pid()}   # the leader; then: ${program} leader --url ${leecher.statusUrl}`,
    '',
    `Shorter waits than the defaults: hold ${demoTiming.holdMs / 1000} s, ` +
      `voter grace ${demoTiming.voterGraceMs / 1000} s, ` +
      `repair grace ${demoTiming.repairGraceMs / 1000} s.`,
    '',
  ].join('\n');
}

/** One line for a shell, after which commands ask the node that outlives the leader. */
export function setUpText({ viewer, leader }: Readonly<Record<'viewer' | 'leader', Seen>>): string {
  const data = `'${viewer.data.replaceAll("'", "'\\''")}'`;
  return (
    "For the README's walk-through, paste this into another terminal:\n" +
    `  export BELLWETHER_URL=${viewer.statusUrl} BELLWETHER_DATA=${data} ` +
    `LEADER_PID=${leader.pid()}\n`
  );
}

interface DemoSite {
  readonly name: string;
  readonly url: string | null;
}

interface Files {
  readonly path: string;
  /** Any web page may read from a gateway, so a user's own files get a name that none can guess. */
  readonly areOwn: boolean;
  readonly cacheFolder: string;
}

/**
 * Publishes the files under a name, at the agent's public gateway. Returns null for a single file,
 * which cannot be synced, and for a folder that seems to hold secrets.
 */
async function publishFiles(client: Client, files: Files, io: Io): Promise<DemoSite | null> {
  const listedMs = Date.now();
  const tree = await treeOf(files.path, { hidden: false });
  if (!tree.isFolder) return null;
  const { id } = (await client.getStatus()).cluster;
  const name = files.areOwn ? `files-${id.slice(0, 16)}` : 'docs';
  const context: Context = {
    client,
    io: { ...io, env: { XDG_CACHE_HOME: files.cacheFolder } },
    args: [],
    // The demo's other pins have put these files into the search index.
    options: { public: true, index: false, allowEmpty: true },
    json: false,
    print: () => undefined,
    exit: () => undefined,
  };
  try {
    await createSync(context, name)({ folder: files.path, tree, listedMs });
  } catch (thrown) {
    if (!(thrown instanceof SecretsError)) throw thrown;
    io.err('bellwether: the files are not shown as a site, because some look like secrets\n');
    return null;
  }
  return { name, url: (await client.getName({ name })).url };
}

export async function runDemo(options: DemoOptions, io: Io): Promise<number> {
  const parts = await partsOf(options.files, io);
  const bytes = parts.reduce((sum, { tree }) => sum + tree.bytes, 0);
  const unlock = lockDemo();
  const say = (text: string): void => io.err(`${text}\n`);
  try {
    say('starting five agents on this machine ...');
    await onStage({ ...options, bytes, usualPorts: true, say }, io, async (stage) => {
      const { cluster } = stage;
      const leading = cluster.node(stage.leader.name);
      const viewer = cluster.node(viewerName);
      const showLink = async (): Promise<void> =>
        io.out(`Dashboard: ${await signInLink(viewer.client())}\n\n`);
      if (!options.json) await showLink();
      const inKubo = options.engine !== 'embedded';
      if (options.daemons || inKubo) {
        say('waiting for the daemons of every node ...');
        const seen = await Promise.all(cluster.nodes.map(allWork));
        if (!options.json) io.out(`${daemonsText(stage, seen)}\n`);
      }
      const startedMs = performance.now();
      const { pins } = await addParts(leading.client(), parts, copies);
      const cids = pins.map(({ cid }) => cid);
      const reports = await waitForPins(() => leading, cids, replicatedMsMax);
      const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
      const what = `${sizeOf(bytes)} in ${plural(pins.length, 'pin')}`;
      say(`${what}: the copies are verified after ${seconds} s\n`);
      const areOwn = options.files !== shippedFile('docs');
      const files = { path: options.files, areOwn, cacheFolder: stage.folder };
      const site = await publishFiles(viewer.client(), files, io);
      const leader = (await actingLeader(cluster)) ?? stage.leader;
      const told = { ok: true, nodes: nodeRows(cluster), leader, pins: reports, site };
      if (options.json) io.out(`${JSON.stringify(told)}\n`);
      else {
        const { name, role, term } = leader;
        io.out(`${name} (${role}) leads in term ${term}.\n\n${nodesText(stage, name)}\n`);
        const seen = { viewer, leader: cluster.node(name), leecher: cluster.node('leecher-1') };
        // Only a voter can lead, and which worker votes varies between runs.
        const voters = (await votersOf(seen.leader)) ?? [];
        const heir = voters.findLast((voter) => voter !== name) ?? 'master-2';
        const kubo = inKubo ? kuboText(stage, reports) : '';
        io.out(`${pinsText(reports)}\n${kubo}`);
        if (site !== null)
          io.out(`These files are also published as @${site.name}: ${site.url}\n\n`);
        say('indexing; the first run downloads the embedding model (23 MB) ...\n');
        const words = demoWords(parts, !areOwn);
        const found = await searchText(cluster, words).catch((thrown) => `${errorText(thrown)}\n`);
        io.out(`${found}\n${tryText(seen, reports[0]?.cid ?? 'CID', heir, words)}\n`);
        io.out(`${setUpText(seen)}\n`);
        // The first link has left the screen by now. A user may have killed its node meanwhile.
        await showLink().catch((thrown: unknown) => say(`no new link: ${errorText(thrown)}`));
        io.out('Ctrl-C stops all five agents.\n');
      }
      const signal = await stage.untilInterrupted();
      say(`\n${signal}: ending the five agents ...`);
    });
    say('all ended');
    return exitCodes.ok;
  } finally {
    unlock();
  }
}
