/** Keeps this node's chain report current, connects its Lotus, and heals it when it is stuck. */
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { ChainReport } from '#base/wire/fleet/chain-report.ts';
import type { Daemon, DaemonView } from '#daemons/api.ts';
import { withClient } from '#daemons/daemon-client.ts';
import { unavailable } from '#daemons/lotus/lotus-probe.ts';
import { createLotusRpc, type LotusRpc } from '#daemons/lotus/lotus-rpc.ts';
import { isRenewing } from '#daemons/readiness.ts';
import type { Restarts } from '../restarts/restarts.ts';
import { readGenesis, readMarks, readPeerIds, readUpgrades } from './chain-reader.ts';
import { changeLinks, readAddresses } from './peering.ts';
import type { RollCall } from './roll-call.ts';
import { createChainJudge } from './rules/chain-judge.ts';
import { createLinkPlanner } from './rules/links.ts';

export interface ChainWatchDeps {
  readonly daemon: Daemon;
  readonly restarts: Pick<Restarts, 'inTurn'>;
  /** The reports of the other members whose nodes answer. */
  readonly others: () => readonly ChainReport[];
  readonly rollCall: () => RollCall;
  readonly hasContentHost: () => boolean;
  readonly signal: AbortSignal;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface ChainWatch {
  look(): Promise<void>;
  /** null unless the node runs and has told its head. */
  report(): ChainReport | null;
  /** The last genesis that the node has reported, also while it is down. */
  genesis(): string | null;
  /** Whether the report's state takes the other members' chains into account. */
  isCompared(): boolean;
}

interface Reading extends Pick<ChainReport, 'genesis' | 'height' | 'marks' | 'addresses'> {
  readonly pid: number | null;
  readonly atMs: Ms;
  readonly peerIds: readonly string[] | null;
  readonly upgrades: number[] | null;
}

export const epochMsOf = ({ finding }: DaemonView): Ms =>
  1000 * Number(finding?.facts.block_delay_s ?? 30);

const isLotus = ({ finding }: DaemonView): boolean => finding?.facts.node_type === 'lotus';
const isOwnLotus = (view: DaemonView): boolean => view.mode === 'managed' && isLotus(view);

/** Until the roll call is complete, a member's node would count as an outsider. */
function outsidersOf({ peerIds }: Reading, roll: RollCall): Pick<ChainReport, 'outsidePeers'> {
  if (peerIds === null || !roll.isComplete) return {};
  return { outsidePeers: peerIds.filter((id) => !roll.nodeIds.has(id)).length };
}

function peerIdOf({ finding }: DaemonView): Pick<ChainReport, 'peerId'> {
  const id = String(finding?.facts.peer_id ?? unavailable);
  return id === unavailable ? {} : { peerId: id.slice(0, 128) };
}

export function createChainWatch(deps: ChainWatchDeps): ChainWatch {
  const { daemon, signal } = deps;
  const judge = createChainJudge();
  const planLinks = createLinkPlanner();
  let reading: Reading | null = null;
  let report: ChainReport | null = null;
  let alsoAt: number | null = null;
  let nowEpochs = 0;
  let lookedMs = performance.now();
  let answeredEpochs = 0;
  /** The process that is due for a restart, unless its chain moves first. */
  let stuckAt: Pick<Reading, 'pid' | 'height'> | null = null;
  let isRestarting = false;
  let isEarly = true;

  async function withRpc(work: (rpc: LotusRpc) => Promise<void>): Promise<void> {
    const endpoint = daemon.endpoint();
    if (endpoint) await withClient(endpoint, (client) => work(createLotusRpc(client, signal)));
  }

  async function read(view: DaemonView): Promise<void> {
    const height = Number(view.finding?.facts.chain_height);
    const isSame = reading?.pid === view.pid && reading.height === height;
    if (isSame && lookedMs - (reading?.atMs ?? 0) < 2 * epochMsOf(view)) return;
    await withRpc(async (rpc) => {
      const genesis = (await readGenesis(rpc)) ?? reading?.genesis ?? null;
      const addresses = isOwnLotus(view) ? await readAddresses(rpc) : [];
      const before = reading?.pid === view.pid ? reading : null;
      const epoch = height + Number(view.finding?.facts.epochs_behind);
      const [read, peerIds, upgrades] = await Promise.all([
        readMarks(rpc, alsoAt),
        readPeerIds(rpc),
        // Forest's answer has left out upgrades that it knew.
        isLotus(view) ? readUpgrades(rpc, epoch) : null,
      ]);
      // A node on a fork must not pass for synced because one call was slow.
      reading = {
        genesis,
        height,
        marks: read.length === 0 && before !== null ? before.marks : read,
        addresses,
        peerIds: peerIds ?? before?.peerIds ?? null,
        upgrades: upgrades ?? before?.upgrades ?? null,
        pid: view.pid,
        atMs: lookedMs,
      };
    });
  }

  /** A dial may take seconds, and the next look must not wait for it. */
  function connect({ pid, finding }: DaemonView, own: ChainReport, anew: boolean): void {
    const members = deps.others().filter(({ genesis }) => genesis === own.genesis);
    const hasPeers = finding?.facts.peers_count !== 0;
    const plan = planLinks({ nowMs: lookedMs, pid, hasPeers, own, members, anew });
    if (plan.leave.length + plan.dial.length === 0) return;
    withRpc((rpc) => changeLinks(rpc, plan)).catch((thrown: unknown) =>
      deps.onFailure("Lotus was not connected to the members' nodes", thrown),
    );
  }

  /** The next look asks again if the turn is refused. */
  function restart(height: number): void {
    if (isRestarting) return;
    isRestarting = true;
    const reason = `it is stuck at height ${height}`;
    async function whileDown(): Promise<void> {
      stuckAt = null;
      await daemon.ask('restart', { force: false, timeoutMs: 1, reason });
    }
    deps.restarts
      .inTurn('lotus', { reason, whileDown })
      .catch((thrown: unknown) => {
        if (asAgentError(thrown).code !== 'conflict')
          deps.onFailure('Lotus was not restarted', thrown);
      })
      .finally(() => {
        isRestarting = false;
      });
  }

  async function look(): Promise<void> {
    const view = daemon.view();
    const { pid, finding, held } = view;
    nowEpochs += (performance.now() - lookedMs) / epochMsOf(view);
    lookedMs = performance.now();
    const answers = view.checkError === null;
    const lag = finding?.facts.epochs_behind;
    const hasHead = view.state === 'running' && finding !== null && typeof lag === 'number';
    if (hasHead && answers) await read(view);
    const roll = deps.rollCall();
    if (!hasHead || reading?.pid !== pid) {
      report = null;
      return;
    }
    if (answers) answeredEpochs = nowEpochs;
    const { genesis, height, marks, addresses, upgrades } = reading;
    const epochsBehind = Math.floor(lag + nowEpochs - answeredEpochs);
    const chain = { genesis, height, marks, epochsBehind, ...outsidersOf(reading, roll) };
    const mayHeal = isOwnLotus(view) && held === null && !isRenewing(view);
    const { state, isMoving, remedy, watchedHeight } = judge({
      nowEpochs,
      pid,
      answers,
      chain,
      download: finding.facts.phase === 'downloading' ? finding.progress : null,
      others: deps.others(),
      mayHeal,
      isEarly,
    });
    isEarly = !roll.isComplete;
    alsoAt = watchedHeight;
    const network = String(finding.facts.network).slice(0, 64);
    const canExport = isLotus(view) && deps.hasContentHost();
    const schedule = upgrades && { upgrades: { heights: upgrades, epochMs: epochMsOf(view) } };
    const identity = { network, addresses, ...peerIdOf(view) };
    report = { ...chain, ...identity, ...schedule, state, isMoving, canExport };
    if (answers && isOwnLotus(view)) connect(view, report, remedy === 'reconnect');
    if (remedy === 'restart') stuckAt = { pid, height };
    if (stuckAt?.pid !== pid || stuckAt.height !== height) stuckAt = null;
    // An operator may have stopped it during the reading.
    if (stuckAt !== null && mayHeal && daemon.view().state === 'running') restart(height);
  }

  return {
    look,
    report: () => report,
    genesis: () => reading?.genesis ?? null,
    isCompared: () => report !== null && !isEarly,
  };
}
