/** Alerts, their silences, and how their notifications fared. */

import type { VNode } from 'preact';
import { ruleTitle } from '#base/wording/alert-text.ts';
import { act } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { moment, unknown } from '../format.ts';
import { severityTone } from '../parts/incidents.tsx';
import { Badge, Blocked, Card, Loaded, Table, type Tone } from '../parts/layout.tsx';
import { linkTo } from '../route.ts';
import { type Alert, type PageProps, whyNoChanges } from './page.ts';

const hourMs = 3_600_000;
const order = ['firing', 'pending', 'resolved'];

function toneOf({ state, severity, silenced }: Alert): Tone {
  if (state === 'resolved') return 'good';
  return state === 'firing' && !silenced ? severityTone(severity) : 'plain';
}

const silence = ({ rule, node }: Alert): Promise<void> =>
  act(
    {
      title: `Silence “${ruleTitle(rule)}”${node ? ` for ${node}` : ''}?`,
      body: (
        <>
          <p>Nobody is notified of it meanwhile. It still shows here.</p>
          <label>
            Hours{' '}
            <input name="hours" type="number" min={0.1} step="any" defaultValue={2} required />
          </label>
          <label>
            Reason <input name="reason" maxLength={200} />
          </label>
        </>
      ),
      confirm: 'Silence',
    },
    async ({ hours, reason }) => {
      const durationMs = Math.round(Number(hours) * hourMs);
      await send('POST', 'v1/alerts/silences', {
        rule,
        node: node ?? undefined,
        durationMs,
        reason,
      });
      return `“${ruleTitle(rule)}” is silenced.`;
    },
  );

const endSilence = (id: string): Promise<void> =>
  act(null, () =>
    send('DELETE', urlOf(['v1', 'alerts', 'silences', id])).then(() => 'The silence has ended.'),
  );

/** The rule's name is what commands and settings take. */
const ruleOf = ({ rule }: { readonly rule: string }): VNode => (
  <>
    <strong>{ruleTitle(rule)}</strong>
    <div>
      <code class="muted whole">{rule}</code>
    </div>
  </>
);

function actionOf(alert: Alert, isBlocked: boolean): VNode | string {
  if (alert.silenced) return <Badge>silenced</Badge>;
  if (alert.state === 'resolved') return unknown;
  return (
    <button type="button" disabled={isBlocked} onClick={() => silence(alert)}>
      Silence
    </button>
  );
}

export function AlertsPage({ status, alerts: live }: PageProps): VNode {
  const blocked = whyNoChanges(status);
  return (
    <Loaded live={live}>
      {({ alerts, silences, deliveries }) => (
        <>
          <Card
            title="Alerts"
            aside={<a href={linkTo('settings', { filter: 'alerts.' })}>Rules</a>}
          >
            <Blocked reason={blocked} />
            <Table
              rows={alerts.toSorted((a, b) => order.indexOf(a.state) - order.indexOf(b.state))}
              keyOf={({ rule, node, since, detail }) =>
                `${rule} ${node} ${since} ${detail.slice(0, 12)}`
              }
              empty="No alert is firing, pending or recently resolved."
              columns={{
                Rule: ruleOf,
                State: (alert) => <Badge tone={toneOf(alert)}>{alert.state}</Badge>,
                Severity: ({ severity }) => severity,
                Node: ({ node }) => node ?? 'cluster',
                Since: ({ since }) => moment(since),
                Detail: ({ detail }) => detail,
                Action: (alert) => actionOf(alert, blocked !== null),
              }}
            />
          </Card>
          <Card title="Silences">
            <Table
              rows={silences}
              keyOf={({ id }) => id}
              empty="Nothing is silenced."
              columns={{
                Rule: ruleOf,
                Node: ({ node }) => node ?? 'any',
                Until: ({ until }) => moment(until),
                Reason: ({ reason }) => reason || unknown,
                Action: ({ id }) => (
                  <button type="button" disabled={blocked !== null} onClick={() => endSilence(id)}>
                    End
                  </button>
                ),
              }}
            />
          </Card>
          <Card title="Notifications">
            <Table
              rows={deliveries}
              keyOf={({ receiver, at }) => `${receiver} ${at}`}
              empty="Nothing has been sent. Receivers are set in alerts.receivers."
              columns={{
                Receiver: ({ receiver }) => receiver,
                Type: ({ type }) => type,
                Outcome: ({ ok }) => (
                  <Badge tone={ok ? 'good' : 'bad'}>{ok ? 'delivered' : 'failed'}</Badge>
                ),
                Time: ({ at }) => moment(at),
                Detail: ({ detail }) => detail || unknown,
              }}
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}
