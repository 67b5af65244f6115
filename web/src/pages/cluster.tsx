/** What an operator does to the cluster as a whole: add a machine, pause, tokens, the audit log. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { JoinTokenList, Operations } from '#api/client/generated/types.ts';
import { changeText, outcomeText, requestText, withShortCids } from '#base/wording/audit-text.ts';
import { callerText } from '#base/wording/event-sentences.ts';
import { keyExamples, keyExports } from '#base/wording/s3-key-text.ts';
import type { ApiToken, AuditEntry } from '#cluster/access/api.ts';
import { act, keepToken, tokenFields } from '../actions.tsx';
import { get, send, storedToken, urlOf } from '../api.ts';
import { moment } from '../format.ts';
import { useLive, usePolled } from '../live.ts';
import { Badge, Blocked, Card, Empty, Loaded, Table } from '../parts/layout.tsx';
import { Leaders } from '../parts/leaders.tsx';
import { MemberChoice } from '../parts/member-choice.tsx';
import { Secret } from '../parts/secret.tsx';
import { linkTo, onSubmit } from '../route.ts';
import { type PageProps, whyNoChanges } from './page.ts';

const auditShown = 25;
const auditPage = 1000;

const daySeconds = 86_400;
/** The choices for a new API token, in seconds. */
const lifetimes = new Map([
  ['never', undefined],
  ['in 1 hour', 3600],
  ['in 1 day', daySeconds],
  ['in 7 days', 7 * daySeconds],
  ['in 30 days', 30 * daySeconds],
  ['in 90 days', 90 * daySeconds],
  ['in 1 year', 365 * daySeconds],
]);

type NewToken = Operations['createApiToken']['answer'];
type Props = Pick<PageProps, 'status'>;

const Select = (props: { label: string; name: string; of: readonly string[] }): VNode => (
  <label>
    {props.label}
    <select name={props.name}>
      {props.of.map((value) => (
        <option key={value}>{value}</option>
      ))}
    </select>
  </label>
);

interface Invitation {
  readonly id: string;
  readonly token: string;
  readonly expiresAt: string;
}

function Arrival({ status, made }: Props & { made: Invitation }): VNode {
  const { tokens = [] } = useLive<JoinTokenList>('v1/tokens', 1000).data ?? {};
  const { usedBy, state } = tokens.find(({ id }) => id === made.id) ?? {};
  if (state === 'expired')
    return <p class="notice warn">The command expired unused. Make another.</p>;
  if (state === 'revoked') return <p class="notice warn">The token was revoked. Make another.</p>;
  const member = status.members.find(({ name, peerId }) => name === usedBy || peerId === usedBy);
  if (member?.state === 'alive')
    return (
      <p class="notice good" role="status">
        <span>{member.name} has joined.</span>
        <a href={linkTo('nodes', { name: member.name })}>Show it</a>
      </p>
    );
  return (
    <>
      <p>On the new machine, run this as root. It works once, until {moment(made.expiresAt)}.</p>
      <Secret key={made.id} text={`bellwether join ${made.token} --service`} />
      <p class="muted">
        Without systemd, leave out <code>--service</code>. The agent then ends with its terminal.
      </p>
      <p class="notice plain" role="status">
        {usedBy ? 'The token was used. Waiting for its agent…' : 'Waiting for the machine…'}
      </p>
    </>
  );
}

function AddMachine({ status }: Props): VNode {
  const [made, setMade] = useState<Invitation | null>(null);
  const master = status.members.find(({ role, state }) => role === 'master' && state === 'alive');
  const elsewhere = `only a master admits machines; run bellwether ui on ${master?.name ?? 'one'}`;
  const blocked = status.node.role === 'master' ? whyNoChanges(status) : elsewhere;
  const invite = ({ role, name }: Record<string, string>): Promise<void> =>
    act(null, async () => {
      setMade(await send<Invitation>('POST', 'v1/tokens', { role, name: name || undefined }));
      return 'The join token is made.';
    });
  return (
    <Card title="Add a machine">
      <form class="filters" onSubmit={onSubmit(invite)}>
        <Select label="Role" name="role" of={['worker', 'master', 'leecher', 'witness']} />
        <label>
          Name (optional) <input name="name" maxLength={63} />
        </label>
        <button type="submit" class="primary" disabled={blocked !== null}>
          Make the command
        </button>
      </form>
      {blocked !== null && <Empty>Not possible here: {blocked}.</Empty>}
      {made && <Arrival status={status} made={made} />}
    </Card>
  );
}

const pause = (): Promise<void> =>
  act(
    {
      title: 'Pause the cluster?',
      body: (
        <label>
          Reason <input name="reason" maxLength={200} />
        </label>
      ),
      confirm: 'Pause',
      harmful: true,
    },
    ({ reason }) =>
      send('PUT', 'v1/pause', { owner: 'dashboard', reason }).then(() => 'The cluster is paused.'),
  );

const resume = (): Promise<void> =>
  act(null, () => send('DELETE', 'v1/pause').then(() => 'The cluster is resumed.'));

const Pause = ({ status }: Props): VNode => (
  <Card
    title="Automatic actions"
    aside={
      <button
        type="button"
        disabled={whyNoChanges(status) !== null}
        onClick={status.paused ? resume : pause}
      >
        {status.paused ? 'Resume' : 'Pause'}
      </button>
    }
  >
    <p>A pause stops repairs, indexing and daemon restarts. Elections and reads go on.</p>
    <Blocked reason={whyNoChanges(status)} />
  </Card>
);

const revoke = ({ id, name }: ApiToken): Promise<void> =>
  act(
    {
      title: `Revoke ${name ?? id}?`,
      body: <p>Every node refuses it from now on.</p>,
      confirm: 'Revoke',
      harmful: true,
    },
    () => send('DELETE', urlOf(['v1', 'api-tokens', id])).then(() => 'The token is revoked.'),
  );

function Tokens({ status }: Props): VNode {
  const live = useLive<{ tokens: readonly ApiToken[] }>('v1/api-tokens', 5000);
  const [made, setMade] = useState<NewToken | null>(null);
  const isBlocked = whyNoChanges(status) !== null;
  const create = ({
    kind,
    scope,
    only,
    name,
    lifetime = '',
  }: Record<string, string>): Promise<void> =>
    act(null, async () => {
      const body = {
        scope,
        s3: kind === 'S3 key',
        only: only?.trim().replace(/^@/, '') || undefined,
        name: name || undefined,
        ttlSeconds: lifetimes.get(lifetime),
      };
      setMade(await send<NewToken>('POST', 'v1/api-tokens', body));
      return 'The token is made. It is shown only now.';
    });
  const actionOf = (token: ApiToken): VNode =>
    token.state === 'active' ? (
      <button type="button" disabled={isBlocked} onClick={() => revoke(token)}>
        Revoke
      </button>
    ) : (
      <Badge>{token.state}</Badge>
    );
  return (
    <Card title="API tokens">
      <form class="filters" onSubmit={onSubmit(create)}>
        <Select label="Kind" name="kind" of={['API token', 'S3 key']} />
        <Select label="Scope" name="scope" of={['read', 'write', 'admin']} />
        <label>
          Only for <input name="only" placeholder="any name" maxLength={64} />
        </label>
        <label>
          Used by <input name="name" maxLength={64} />
        </label>
        <Select label="Expires" name="lifetime" of={[...lifetimes.keys()]} />
        <button type="submit" disabled={isBlocked}>
          Create token
        </button>
      </form>
      {made && <Secret key={made.id} text={made.accessKeyId ? keyExports(made) : made.token} />}
      {made?.accessKeyId && <pre class="secret">{keyExamples(made)}</pre>}
      <Loaded live={live}>
        {({ tokens }) => (
          <Table
            rows={tokens}
            keyOf={({ id }) => id}
            empty="There are no API tokens."
            columns={{
              Name: ({ name, id }) => name ?? id,
              Scope: ({ scope, only, accessKeyId }) =>
                [scope, only && `only @${only}`, accessKeyId && `S3 key ${accessKeyId}`]
                  .filter(Boolean)
                  .join(', '),
              Created: ({ createdAt, createdBy }) =>
                `${moment(createdAt)} by ${callerText(createdBy)}`,
              Expires: ({ expiresAt }) => (expiresAt === null ? 'never' : moment(expiresAt)),
              Action: actionOf,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

interface Audit {
  readonly entries: readonly AuditEntry[];
  readonly next: number;
}

/** The log is read from its oldest entry, and afterwards only what is new. */
async function loadAudit(known: Audit | null, node: string | undefined): Promise<Audit> {
  let all = known ?? { entries: [], next: 0 };
  for (;;) {
    const page = await get<Audit>(
      urlOf(['v1', 'audit'], { after: all.next, limit: auditPage, node }),
    );
    all = { entries: [...all.entries, ...page.entries].slice(-auditShown), next: page.next };
    if (page.entries.length < auditPage) return all;
  }
}

function outcomeOf({ status }: AuditEntry): VNode {
  const tone = status === null ? 'plain' : status < 400 ? 'good' : 'warn';
  return <Badge tone={tone}>{outcomeText(status)}</Badge>;
}

const AuditLog = ({ status, node }: Props & { node: string | undefined }): VNode => (
  <Card
    title={`The last changes through ${node ?? status.node.name}`}
    aside={<MemberChoice status={status} page="cluster" node={node} />}
  >
    <Loaded live={usePolled<Audit>(`audit ${node}`, 3000, (known) => loadAudit(known, node))}>
      {({ entries }) => (
        <Table
          rows={entries.toReversed()}
          keyOf={({ seq }) => String(seq)}
          empty="Nothing has been changed through this node."
          columns={{
            Time: ({ at }) => moment(at),
            By: ({ token, via }) =>
              `${token.name ?? callerText(token.id)}${via ? ` via ${via}` : ''}`,
            Change: (entry) => (
              <span class="file-name" title={requestText(entry)}>
                {withShortCids(changeText(entry))}
              </span>
            ),
            Outcome: outcomeOf,
          }}
        />
      )}
    </Loaded>
  </Card>
);

export const Cluster = ({ status, params }: PageProps): VNode => (
  <>
    <AddMachine status={status} />
    <Pause status={status} />
    <Leaders />
    {storedToken() === null ? (
      <form class="card sign-in" onSubmit={onSubmit(keepToken)}>
        <h2>API tokens and the audit log need an admin token</h2>
        {tokenFields}
        <button type="submit">Continue</button>
      </form>
    ) : (
      <>
        <Tokens status={status} />
        <AuditLog status={status} node={params.node} />
      </>
    )}
  </>
);
