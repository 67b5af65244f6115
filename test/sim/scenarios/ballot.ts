/** Directed scenarios of ballots that stay open while the voters change. */
import type { Timing } from '#cluster/consensus/api.ts';
import { goodConditions } from '#cluster/consensus/state.ts';
import type { SimNode } from '../sim-node-api.ts';
import { stageTiming } from '../staged-world.ts';
import type { World } from '../world.ts';
import type { Scenario } from './setup.ts';
import { cutBothWays, masters, nodeAt, reconfigure, runUntil, withStage } from './setup.ts';

const statusOf = (node: SimNode) => node.core()?.status(node.now()) ?? null;

/** Runs again with an election timeout of its own, so that who asks when is no matter of chance. */
function startWith(world: World, number: number, electionMsMin: number): void {
  const timing: Timing = { ...stageTiming, electionMsMin, electionMsMax: electionMsMin + 5 };
  nodeAt(world, number).timing = timing;
  world.end(number, 'kill');
  world.start(number);
}

/**
 * n0 has asked seven voters; n1 grants, but its reply is delayed. The others elect n2 in the same
 * term, and n2 makes n0, n1 and n2 the voters. n0 learns this from n3, which no longer knows a
 * leader. Then the old grant arrives, which would be a majority of three.
 */
function grantAfterNewVoters(seed: number): boolean {
  return withStage(seed, masters(7), (world) => {
    const { network, queue, nodes, observer } = world;
    const [asking, granting, elected, telling] = nodes as [SimNode, SimNode, SimNode, SimNode];
    nodes.forEach((_, number) => {
      startWith(world, number, [3000, 6000, 3050][number] ?? 6000);
    });
    for (const node of nodes) {
      node.post({ type: 'local', facts: { ...goodConditions, paused: true } });
      if (node.number > 1) cutBothWays(world, 1, node.number, true);
    }
    let asked = false;
    let granted = false;
    observer.tap((node, to, message) => {
      // The asking node's votes reach n1 alone; later it can ask nobody but n3 for what it missed.
      if (node === asking && message.type === 'vote' && !asked) {
        asked = true;
        for (const { number } of nodes) if (number > 1) cutBothWays(world, 0, number, true);
        for (const { number } of nodes)
          if (number > 1 && number !== 3) queue.in(0, () => network.reset(0, number));
      }
      if (node !== granting || to !== asking.id || message.type !== 'vote-reply') return;
      granted = true;
      network.setSlow(1, 2500);
      queue.in(0, () => {
        network.setSlow(1, 0);
        network.setCut(1, 0, true);
      });
    });
    if (!runUntil(world, 3500, () => granted && elected.leads())) return false;
    for (const { number } of nodes) if (number > 1) cutBothWays(world, 1, number, false);
    const few = [asking.id, granting.id, elected.id];
    const knowsFew = (node: SimNode): boolean => {
      const status = statusOf(node);
      const { voters = [], outgoing = null } = status?.configuration ?? {};
      return voters.length === few.length && outgoing === null;
    };
    runUntil(world, 200, () => statusOf(elected)?.acting === true);
    reconfigure(world, elected, { type: 'voters', voters: few }, 1000);
    const hasLearned = (): boolean =>
      knowsFew(elected) && statusOf(telling)?.appliedIndex === statusOf(elected)?.lastIndex;
    if (!runUntil(world, 600, hasLearned)) return false;
    world.end(telling.number, 'kill');
    for (const { number } of nodes) if (number !== 3) cutBothWays(world, 3, number, number !== 0);
    world.start(telling.number);
    const learned = runUntil(world, 2200, () => knowsFew(asking));
    const open = learned && statusOf(asking)?.state === 'candidate';
    queue.runUntil(queue.nowMs() + 2500);
    return open;
  });
}

export const ballotScenarios: readonly Scenario[] = [
  { name: 'a ballot is counted by the voters that were asked', play: grantAfterNewVoters },
];
