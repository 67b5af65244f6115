/**
 * The simulated operator, who admits and forgets nodes, sets voters, changes a node's rights and
 * requests leadership transfers. It works through any running node, and retries until a request is
 * applied or permanently refused.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { ConfigurationChange } from '#cluster/consensus/api.ts';
import { requestMs } from './client-checks.ts';
import { firstAnswer } from './proposer.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

export interface Operator {
  /** Tries until the change is applied, at most `tries` times; `done` gets the outcome. */
  change(change: ConfigurationChange, tries: number, done: (applied: boolean) => void): void;
  transfer(to: PeerId | null): void;
  /** Changes that are under way. */
  busy(): number;
}

const retryMs: Ms = 150;
/** A change may wait in the leader's queue, and its message may be delayed. */
const changeMsMax: Ms = 15_000;

/** The operator acts on the newest epoch. */
export function createOperator(world: World, prng: Prng): Operator {
  const { queue, clients: checks, log, leadership, configurations } = world;
  const epoch = world.epoch();
  let busy = 0;

  /** People ask the leader if they can see one. */
  function pick(): SimNode | null {
    const up = world.nodes.filter(
      (node) => node.epoch === epoch && node.state() === 'running' && node.admitted,
    );
    const leader = up.find((node) => node.leads());
    if (leader !== undefined && prng.chance(0.7)) return leader;
    return up.length === 0 ? null : prng.pick(up);
  }

  function change(
    wanted: ConfigurationChange,
    tries: number,
    done: (applied: boolean) => void,
  ): void {
    busy += 1;
    attempt(wanted, tries, (applied) => {
      busy -= 1;
      done(applied);
    });
  }

  function attempt(
    wanted: ConfigurationChange,
    tries: number,
    done: (applied: boolean) => void,
  ): void {
    if (tries <= 0) {
      done(false);
      return;
    }
    const again = (): void => {
      queue.in(retryMs * prng.range(0.5, 1.5), () => attempt(wanted, tries - 1, done));
    };
    const node = pick();
    if (node === null) {
      again();
      return;
    }
    if (wanted.type !== 'admit') configurations.excuse(queue.nowMs() + changeMsMax);
    const end = firstAnswer(queue, ({ type }) => {
      if (type === 'applied') done(true);
      else again();
    });
    const floor = log.acknowledged();
    checks.send(node, { type: 'reconfigure', change: wanted }, { floor, done: end });
  }

  return {
    change,
    transfer: (to) => {
      const node = pick();
      if (node === null) return;
      leadership.excuseHandOver(requestMs * 2);
      checks.send(node, { type: 'transfer', to }, { floor: log.acknowledged() });
    },
    busy: () => busy,
  };
}
