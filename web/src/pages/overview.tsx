/** The first page: who leads, how much can fail, and what needs attention. */
import type { VNode } from 'preact';
import type { StatusPage } from '../../../src/agent/status-document.ts';
import { type AnyEvent, eventText } from '../../../src/wire/event-text.ts';
import { count, plural, size, unknown } from '../format.ts';
import { Chart } from '../parts/chart.tsx';
import { ClusterMap } from '../parts/cluster-map.tsx';
import { Badge, Card, Empty, Loaded, Stat } from '../parts/layout.tsx';
import { Timeline, useEvents } from '../parts/timeline.tsx';
import { linkTo } from '../route.ts';
import { severityTone } from './alerts.tsx';
import { firing, type PageProps } from './page.ts';

const dayMs = 86_400_000;
/** Every election and every pin causes several of these. The Events page has them. */
const routine = /^(ballot|failure|acting-changed|standing|plan-.*|dialable|order-executed)$/;

/** The latest ones that are not routine. Of several with the same words, only the last. */
function notable(events: readonly AnyEvent[]): AnyEvent[] {
  const all = events.filter(({ type }) => !routine.test(type));
  const titles = all.map((event) => eventText(event).title);
  return all.filter((_, at) => titles.lastIndexOf(titles[at] ?? '') === at).slice(-7);
}

function Figures({ status }: { status: StatusPage }): VNode {
  const { election, counts, replication, indexing } = status;
  const { leader, voters, quorum, failureTolerance: spare } = election;
  const up = voters.filter(({ state }) => ['leader', 'follower', 'alive'].includes(state)).length;
  const hasQuorum = status.degradedReason !== 'no-quorum';
  const short = replication?.underReplicated ?? 0;
  const checking = replication?.checking ?? 0;
  const pinsNote = checking > 0 ? `${count(checking)} being checked` : 'all have their copies';
  return (
    <dl class="stats">
      <Stat
        label="Leader"
        value={leader?.name ?? 'none'}
        note={`term ${election.term}`}
        tone={leader ? 'plain' : 'bad'}
      />
      <Stat
        label="Quorum"
        value={`${up} of ${plural(voters.length, 'voter')}`}
        note={
          hasQuorum
            ? `tolerates ${spare === 0 ? 'no failure' : plural(spare, 'failure')}`
            : `lost: ${quorum} are needed`
        }
        tone={hasQuorum ? (spare === 0 ? 'warn' : 'good') : 'bad'}
      />
      <Stat
        label="Members"
        value={count(counts.total)}
        note={
          counts.healthy === counts.total
            ? 'all healthy'
            : `${counts.total - counts.healthy} not healthy`
        }
        tone={counts.healthy === counts.total ? 'good' : 'warn'}
      />
      <Stat
        label="Pins"
        value={count(replication?.pins)}
        note={
          replication === null
            ? 'no leader reports'
            : short > 0
              ? `${count(short)} lack copies`
              : pinsNote
        }
        tone={replication === null || short > 0 ? 'warn' : checking > 0 ? 'plain' : 'good'}
      />
      <Stat
        label="Stored here"
        value={size(replication?.bytesStored)}
        note={replication ? `${size(replication.bytesFree)} free` : unknown}
      />
      <Stat
        label="Files indexed"
        value={count(indexing.indexed)}
        note={
          indexing.pending > 0
            ? `${plural(indexing.pending, 'pin')} pending`
            : `${count(indexing.failed)} failed`
        }
        tone={indexing.failed > 0 ? 'warn' : 'plain'}
      />
    </dl>
  );
}

export function Overview({ status, alerts }: PageProps): VNode {
  const events = useEvents(200);
  return (
    <>
      <Figures status={status} />
      <div class="columns">
        <Card title="Cluster" aside={<a href={linkTo('nodes')}>All nodes</a>}>
          <ClusterMap status={status} />
        </Card>
        <div class="stack">
          <Card title="Needs attention" aside={<a href={linkTo('alerts')}>All alerts</a>}>
            <Loaded live={alerts}>
              {(all) =>
                firing(all).length + status.warnings.length === 0 && (
                  <Empty>No alert is firing.</Empty>
                )
              }
            </Loaded>
            <ul class="plain-list">
              {firing(alerts.data).map(({ rule, node, severity, detail }) => (
                <li key={`${rule} ${node}`}>
                  <Badge tone={severityTone(severity)}>{rule}</Badge> {detail}
                </li>
              ))}
              {status.warnings.map(({ code, detail, remedy }) => (
                <li key={detail}>
                  <Badge tone="warn">{code}</Badge> {detail}; <span class="muted">{remedy}</span>
                </li>
              ))}
            </ul>
          </Card>
          <Card title="Recent events" aside={<a href={linkTo('events')}>All events</a>}>
            <Loaded live={events}>{(page) => <Timeline events={notable(page.events)} />}</Loaded>
          </Card>
        </div>
      </div>
      <Card title="Last 24 hours">
        <div class="charts">
          <Chart
            title="Pins"
            metric="pins"
            spanMs={dayMs}
            format={(pins) => count(Math.round(pins * 10) / 10)}
          />
          <Chart
            title="Stored here"
            metric="bytes_stored"
            spanMs={dayMs}
            format={(bytes) => size(Math.round(bytes))}
          />
          <Chart
            title="Health score"
            metric="health_score"
            spanMs={dayMs}
            max={100}
            format={(score) => count(Math.round(score))}
          />
        </div>
      </Card>
    </>
  );
}
