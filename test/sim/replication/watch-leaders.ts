/** Questions every node that believes that it leads, again and again, and checks the answers. */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { StopImpact } from '#replication/leader/api.ts';
import type { Leading } from './copy-checks.ts';
import type { Fleet } from './fleet.ts';

export function askAboutStop(
  { checks, nameCopies }: Fleet,
  leader: Leading,
  peer: PeerId,
  done?: (impact: StopImpact) => void,
): void {
  const checkPins = checks.onStopAsked(leader, peer);
  const checkNames = nameCopies.onStopAsked(peer, leader.appliedIndex());
  leader.driver.request('stopImpact', { peer, waitMs: 5000 }, (outcome) => {
    if (!outcome.ok) return;
    checkPins(outcome.value);
    if (leader.mayAct()) checkNames(outcome.value);
    done?.(outcome.value);
  });
}

export function watchLeaders(fleet: Fleet, prng: Prng, meanMs: Ms): void {
  const { checks, world } = fleet;
  checks.checkCounts(fleet.acting());
  const cids = [...fleet.pins.all().keys()];
  for (const leader of fleet.leaders())
    leader.driver.request('copies', { cids }, (outcome) => {
      if (outcome.ok) checks.onCopies(leader, outcome.value);
    });
  world.queue.in(prng.range(0, 2 * meanMs), () => watchLeaders(fleet, prng, meanMs));
}
