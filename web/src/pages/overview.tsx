/** The first page: who leads, how much can fail, and what needs attention. */

import type { VNode } from 'preact';
import { ruleTitle } from '#base/wording/alert-text.ts';
import { alertText, notableEvents } from '#base/wording/event-text.ts';
import { warningTitle } from '#base/wording/health-text.ts';
import { spanOf } from '#base/words.ts';
import { isDown } from '#fleet/monitoring/rules/situation.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { count, plural, size } from '../format.ts';
import { Chart } from '../parts/chart.tsx';
import { ClusterMap } from '../parts/cluster-map.tsx';
import { severityTone, withCode } from '../parts/incidents.tsx';
import { Badge, Card, Empty, Loaded, Stat } from '../parts/layout.tsx';
import { Timeline, useEvents } from '../parts/timeline.tsx';
import { linkTo } from '../route.ts';
import { daemonsNote } from './daemons-note.ts';
import { firing, namesDown, type PageProps, useUsage } from './page.ts';
import { pinsNote } from './pins-note.ts';

const dayMs = 86_400_000;

function membersNote({ counts, members }: StatusPage): string {
  const down = members.filter(isDown).length;
  const unwell = counts.total - counts.healthy - down;
  const parts = [down > 0 && `${count(down)} down`, unwell > 0 && `${count(unwell)} not healthy`];
  return parts.filter(Boolean).join(', ') || 'all healthy';
}

function Capacity(): VNode {
  const { data, error } = useUsage();
  const lack = error?.status === 401 ? 'needs a token' : 'not current';
  const nodes = data?.nodes ?? [];
  const known = nodes.filter(({ bytesStored }) => bytesStored !== null);
  const total = (of: 'bytesStored' | 'bytesFree'): string =>
    size(known.length === 0 ? null : known.reduce((sum, node) => sum + (node[of] ?? 0), 0));
  const some = known.length < nodes.length ? `${known.length} of ` : '';
  const free = `${total('bytesFree')} free on ${some}${plural(nodes.length, 'node')}`;
  return (
    <Stat
      label="Stored in all"
      value={total('bytesStored')}
      note={data !== null && error === null ? free : lack}
    />
  );
}

function Figures({ status, isBackupStale }: { status: StatusPage; isBackupStale: boolean }): VNode {
  const { election, counts, replication, indexing, backup } = status;
  const { leader, voters, quorum, failureTolerance: spare } = election;
  const isKnown = election.evidenceAgeMs !== null || spare > 0;
  const tolerated = spare === 0 ? 'no failure' : plural(spare, 'failure');
  const tolerance = isKnown ? `tolerates ${tolerated}` : 'its tolerance is unknown';
  const up = voters.filter(({ state }) => ['leader', 'follower', 'alive'].includes(state)).length;
  const daemons = daemonsNote(status);
  const hasQuorum = status.degradedReason !== 'no-quorum';
  const isIndexing = indexing.embedder.state !== 'off' || indexing.indexed + indexing.failed > 0;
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
        note={hasQuorum ? tolerance : `lost: ${quorum} are needed`}
        tone={hasQuorum ? (spare === 0 ? 'warn' : 'good') : 'bad'}
      />
      <Stat
        label="Members"
        value={count(counts.total)}
        note={membersNote(status)}
        tone={counts.healthy === counts.total ? 'good' : 'warn'}
      />
      <Stat label="Pins" value={count(replication?.pins)} {...pinsNote(status)} />
      <Capacity />
      {daemons && <Stat label="Daemons" {...daemons} />}
      {isIndexing && (
        <Stat
          label={indexing.files === undefined ? 'File versions indexed' : 'Files indexed'}
          value={count(indexing.files ?? indexing.indexed)}
          note={
            indexing.pending > 0
              ? `${plural(indexing.pending, 'pin')} pending`
              : `${count(indexing.failed)} failed`
          }
          tone={indexing.failed > 0 ? 'warn' : 'plain'}
        />
      )}
      {backup && (
        <Stat
          label="Last backup"
          value={
            backup.snapshot === null
              ? 'none yet'
              : `${spanOf(backup.ageMs)} ${backup.isFromFuture ? 'ahead' : 'ago'}`
          }
          note={backup.snapshot ?? `scheduled ${spanOf(backup.ageMs)} ago`}
          tone={isBackupStale ? 'warn' : 'plain'}
        />
      )}
    </dl>
  );
}

export function Overview({ status, alerts }: PageProps): VNode {
  const events = useEvents(200, status);
  // The other alerts of a member that is down rest on its last report.
  const down = namesDown(status);
  const current = firing(alerts.data).filter(
    ({ rule, node }) => rule === 'member-failed' || !down.includes(node ?? ''),
  );
  return (
    <>
      <Figures
        status={status}
        isBackupStale={current.some(({ rule }) => rule === 'backup-stale')}
      />
      <div class="columns">
        <Card title="Cluster" aside={<a href={linkTo('nodes')}>All nodes</a>}>
          <ClusterMap status={status} />
        </Card>
        <div class="stack">
          <Card title="Needs attention" aside={<a href={linkTo('alerts')}>All alerts</a>}>
            <Loaded live={alerts}>
              {() =>
                current.length + status.warnings.length === 0 && (
                  <Empty>
                    {status.incidents.length > 0 ? 'Nothing but the above.' : 'Nothing.'}
                  </Empty>
                )
              }
            </Loaded>
            <ul class="plain-list">
              {current.map((alert) => (
                <li key={`${alert.rule} ${alert.node}`}>
                  <Badge tone={severityTone(alert.severity)}>{ruleTitle(alert.rule)}</Badge>{' '}
                  {alertText(alert)}
                </li>
              ))}
              {status.warnings.map(({ code, detail, remedy }) => (
                <li key={detail}>
                  <Badge tone="warn">{warningTitle(code)}</Badge> {detail};{' '}
                  <span class="muted">{withCode(remedy)}</span>
                </li>
              ))}
            </ul>
          </Card>
          <Card title="Recent events" aside={<a href={linkTo('events')}>All events</a>}>
            <Loaded live={events}>
              {(page) => <Timeline events={notableEvents(page.events, page, 7)} names={page} />}
            </Loaded>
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
            title={`Health score of ${status.node.name}`}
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
