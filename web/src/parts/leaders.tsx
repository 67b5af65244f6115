/** Who led when: a lane for each leader, drawn from this node's history, and the last elections. */
import type { VNode } from 'preact';
import type { History, TermList } from '#api/client/generated/types.ts';
import { get } from '../api.ts';
import { moment } from '../format.ts';
import { usePolled } from '../live.ts';
import { loadHistory, useSpan } from './history.tsx';
import { Card, Empty, Loaded, Table } from './layout.tsx';

const electionsShown = 5;

interface Reign {
  readonly term: number;
  readonly fromMs: number;
  toMs: number;
}

/** A step without a point is a gap: this node was down, or knew no leader. */
function reignsIn({ points, step, to }: History): Reign[] {
  const reigns: Reign[] = [];
  for (const [atMs = 0, term = 0] of points) {
    const last = reigns.at(-1);
    const toMs = Math.min(to, atMs + step);
    if (last?.term === term && last.toMs >= atMs) last.toMs = toMs;
    else reigns.push({ term, fromMs: atMs, toMs });
  }
  return reigns;
}

function Lanes({ history, terms }: { history: History } & TermList): VNode {
  const { from, to } = history;
  const leaderOf = ({ term }: Reign): string =>
    terms.find((one) => one.term === term)?.leader ?? 'unknown';
  const lanes = [...Map.groupBy(reignsIn(history), leaderOf)];
  const share = (ms: number): string => `${(100 * ms) / (to - from)}%`;
  if (lanes.length === 0) return <Empty>Not enough history yet.</Empty>;
  return (
    <div class="lanes" role="img" aria-label={`Leaders: ${lanes.map(([name]) => name).join(', ')}`}>
      {lanes.map(([name, reigns]) => [
        <span key={name}>{name}</span>,
        <span key={`${name} lane`} class="lane">
          {reigns.map(({ term, fromMs, toMs }) => (
            <span
              key={fromMs}
              title={`term ${term}, ${moment(fromMs)} to ${moment(toMs)}`}
              style={{ right: share(to - toMs), width: share(toMs - Math.max(from, fromMs)) }}
            />
          ))}
        </span>,
      ])}
      <span />
      <span class="ends muted">
        <span>{moment(from)}</span>
        <span>now</span>
      </span>
    </div>
  );
}

export function Leaders(): VNode {
  const [spanMs, spanButtons] = useSpan();
  const live = usePolled(`leaders ${spanMs}`, 10_000, async () => {
    const history = await loadHistory('leader_term', spanMs);
    return { history, ...(await get<TermList>('v1/why/elections?limit=1000')) };
  });
  return (
    <Card title="Who led when" aside={spanButtons}>
      <Loaded live={live}>
        {({ history, terms }) => (
          <>
            <Lanes history={history} terms={terms} />
            <Table
              isCompact
              rows={terms.slice(0, electionsShown)}
              keyOf={({ term }) => String(term)}
              empty="No election is recorded."
              columns={{
                Leader: ({ leader }) => leader,
                Elected: ({ since }) => moment(since),
                Term: ({ term }) => `term ${term}`,
              }}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}
