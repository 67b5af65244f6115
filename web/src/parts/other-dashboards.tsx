/**
 * Links to the dashboards of other members. An address that a member advertises may be loopback on
 * its own machine, so a link is shown only once this browser has reached that very member there.
 */
import type { VNode } from 'preact';
import { isDown } from '#fleet/monitoring/rules/situation.ts';
import type { MemberRow, StatusPage } from '#fleet/status/status-document.ts';
import { urlOf } from '../api.ts';
import { unknown } from '../format.ts';
import { usePolled } from '../live.ts';
import { linkTo } from '../route.ts';

const answerMsMax = 3000;
const triedMax = 20;
const offeredMax = 3;

/** The address comes from that member, so it is checked. No token is sent. */
async function isReachable({ statusUrl, peerId }: MemberRow): Promise<boolean> {
  if (!/^https?:\/\/[^/?#@\\]+$/.test(statusUrl ?? '') || statusUrl === location.origin)
    return false;
  try {
    const response = await fetch(`${statusUrl}/${urlOf(['ui', 'node', peerId])}`, {
      signal: AbortSignal.timeout(answerMsMax),
    });
    return ((await response.json()) as { matches?: unknown }).matches === true;
  } catch {
    return false;
  }
}

/** null until each has answered or failed. */
function useReachable(members: readonly MemberRow[], everyMs: number): MemberRow[] | null {
  const key = members.map(({ peerId, statusUrl }) => `${peerId} ${statusUrl}`).join();
  return usePolled<MemberRow[]>(key, everyMs, async () => {
    const reached = await Promise.all(members.map(isReachable));
    return members.filter((_, at) => reached[at]);
  }).data;
}

export function DashboardLink({ member }: { member: MemberRow }): VNode {
  const reached = useReachable(isDown(member) ? [] : [member], 30_000);
  if (isDown(member)) return <>{unknown}</>;
  if (reached === null) return <span class="muted">checking…</span>;
  if (reached.length === 0) return <span class="muted">not reachable from this browser</span>;
  return <a href={`${member.statusUrl}/${linkTo('overview')}`}>Open it</a>;
}

/** For a tab whose own node has stopped answering. `status` is the last one that it gave. */
export function Alternatives({ status }: { status: StatusPage }): VNode | null {
  const isMaster = ({ role }: MemberRow): number => Number(role === 'master');
  const others = status.members
    .filter((member) => member.name !== status.node.name && !isDown(member))
    .toSorted((a, b) => isMaster(b) - isMaster(a))
    .slice(0, triedMax);
  const reached = useReachable(others, 5000);
  if (reached === null || others.length === 0) return null;
  if (reached.length === 0)
    return (
      <p class="notice plain">
        <span>
          This browser reaches no other node. Run <code>bellwether ui</code> on {others[0]?.name},
          or forward that node's HTTP port with <code>ssh -L</code>.
        </span>
      </p>
    );
  return (
    <p class="notice plain">
      <span class="buttons">
        Continue on
        {reached.slice(0, offeredMax).map(({ name, statusUrl }) => (
          <a key={name} class="badge accent" href={`${statusUrl}/${location.hash}`}>
            {name}
          </a>
        ))}
      </span>
    </p>
  );
}
