/**
 * `demo --script failover`: kills the leader, its successor and a worker under constant writes, and
 * checks that nothing is lost. It prints the measurements as one JSON object, whose fields are
 * public.
 */

import { randomBytes } from 'node:crypto';
import type { Client } from '#api/client/index.ts';
import type { Io } from '../io.ts';
import { sizeOf } from '../table.ts';
import {
  addParts,
  type DemoPart,
  demoPartsOf,
  type PinnedPart,
  sameBack,
  waitForPins,
} from './content.ts';
import { allWork } from './daemons-script.ts';
import {
  createScene,
  type Killed,
  killLeader,
  repairAfterLoss,
  type Scene,
  takeLeadBack,
} from './failover-steps.ts';
import type { DemoOptions } from './harness.ts';
import { nodeRows, onStage, reportScript, type Stage } from './harness.ts';
import type { LocalNode } from './local-cluster.ts';
import { asked, pageOf, until } from './wait.ts';
import { createWriter, type Writer } from './writer.ts';

const copies = { min: 2, max: 3 };
const replicatedMsMax = 90_000;
const caughtUpMsMax = 20_000;

const rounded = (ms: number): number => Math.round(ms * 10) / 10;

async function replicate(stage: Stage, parts: readonly DemoPart[]) {
  const leader = stage.cluster.node(stage.leader.name);
  const { pins, acceptedMs } = await addParts(leader.client(), parts, copies);
  const cids = pins.map(({ cid }) => cid);
  const reports = await waitForPins(() => leader, cids, replicatedMsMax);
  const verified = reports.map((pin) => pin.verified ?? 0);
  return {
    pins,
    told: {
      files: pins.reduce((sum, { tree }) => sum + tree.files, 0),
      bytes: pins.reduce((sum, { tree }) => sum + tree.bytes, 0),
      seconds: Math.round(performance.now() - acceptedMs) / 1000,
      minReplicas: Math.min(...verified),
      verified: verified.every((count) => count >= copies.min),
    },
  };
}

/** Waits until every living node has applied what the leader has committed. */
async function caughtUp(scene: Scene, leaderName: string): Promise<void> {
  const { cluster } = scene.stage;
  const leader = await until('the status of the leader', caughtUpMsMax, () =>
    pageOf(cluster.node(leaderName)),
  );
  for (const node of cluster.living())
    await until(`${node.name} has applied all`, caughtUpMsMax, async () => {
      const page = await pageOf(node);
      return page !== null && page.log.appliedIndex >= leader.log.commitIndex ? true : null;
    });
}

async function auditAll(scene: Scene, writer: Writer) {
  let lost = 0;
  let doubled = 0;
  for (const node of scene.stage.cluster.living()) {
    const audit = await writer.audit(node);
    lost += audit.lost;
    doubled += audit.doubled;
  }
  return { acknowledged: writer.acknowledged(), lost, doubled };
}

async function indexOf(client: Client): Promise<string> {
  const { entries } = await client.listIndexEntries({ type: 'content_metadata', limit: 1000 });
  return JSON.stringify(entries);
}

async function checkLeecher(
  scene: Scene,
  leader: LocalNode,
  pins: readonly PinnedPart[],
  leecherAudit: { lost: number },
) {
  const client = scene.stage.cluster.node('leecher-1').client();
  const same: boolean[] = [];
  for (const pin of pins) same.push(await sameBack(client, pin));
  const refusal = await client
    .putIndexEntry({ type: 'knowledge_graph', key: 'refused', body: {} })
    .then(() => null)
    .catch((thrown: { code?: string }) => thrown.code ?? 'unknown');
  const sameIndex = (await indexOf(client)) === (await indexOf(leader.client()));
  return {
    everLed: scene.leecherLed(),
    readEqual: leecherAudit.lost === 0 && sameIndex,
    getEqual: same.every(Boolean),
    writeRefused: refusal === 'forbidden',
  };
}

/** Runs the script on a cluster that has a leader; the container testbed uses it too. */
export async function performFailover(
  stage: Stage,
  parts: readonly DemoPart[],
  say: (text: string) => void,
) {
  const { pins, told: replication } = await replicate(stage, parts);
  say(`${sizeOf(replication.bytes)} have ${replication.minReplicas} verified copies or more`);
  const writer = createWriter(stage.cluster.node('worker-1'), randomBytes(4).toString('hex'));
  const scene = createScene(stage, { pins, copies, writer, say });
  writer.start();
  scene.watchLeecher();
  try {
    const leaderBefore = stage.leader;
    const first: Killed = await killLeader(scene, leaderBefore);
    const second: Killed = await killLeader(scene, first.leader);
    const takeover = await takeLeadBack(scene, leaderBefore.name, second.leader);
    const repair = await repairAfterLoss(scene, 'worker-2', takeover.leader.name);
    await writer.stop();
    await caughtUp(scene, takeover.leader.name);
    const writes = await auditAll(scene, writer);
    const leecherAudit = await writer.audit(stage.cluster.node('leecher-1'));
    const leader = stage.cluster.node(takeover.leader.name);
    const leecher = await checkLeecher(scene, leader, pins, leecherAudit);
    return {
      nodes: nodeRows(stage.cluster),
      electionMs: rounded(stage.electionMs),
      leaderBefore,
      leaderAfter: first.leader,
      failoverMs: rounded(first.failoverMs),
      actingMs: rounded(first.actingMs),
      replication,
      writes,
      workerLed: { ...second.leader, failoverMs: rounded(second.failoverMs) },
      takeover: {
        from: second.leader.name,
        to: takeover.leader.name,
        term: takeover.leader.term,
        longestWriteGapMs: rounded(takeover.longestWriteGapMs),
      },
      repair,
      leecher,
    };
  } finally {
    await scene.end();
    await asked(() => writer.stop());
  }
}

type ScriptReport = Awaited<ReturnType<typeof performFailover>>;

/** The script's success conditions. */
export function failoverHolds(told: ScriptReport): boolean {
  const { leaderBefore, leaderAfter, workerLed, takeover, writes, leecher } = told;
  return (
    leaderBefore.role === 'master' &&
    leaderAfter.role === 'master' &&
    leaderAfter.name !== leaderBefore.name &&
    workerLed.role === 'worker' &&
    takeover.to === leaderBefore.name &&
    told.replication.verified &&
    told.repair.verified &&
    writes.acknowledged > 0 &&
    writes.lost === 0 &&
    writes.doubled === 0 &&
    !leecher.everLed &&
    leecher.readEqual &&
    leecher.getEqual &&
    leecher.writeRefused
  );
}

export async function runFailoverScript(options: DemoOptions, io: Io): Promise<number> {
  const parts = await demoPartsOf(options.files, io);
  const bytes = parts.reduce((sum, { tree }) => sum + tree.bytes, 0);
  const say = (text: string): void => io.err(`${text}\n`);
  const place = { ...options, bytes, usualPorts: false, daemons: false, say };
  const told = await onStage(place, io, async (stage) => {
    if (options.engine !== 'embedded') await Promise.all(stage.cluster.nodes.map(allWork));
    return performFailover(stage, parts, say);
  });
  return reportScript({ ok: failoverHolds(told), ...told }, options, io);
}
