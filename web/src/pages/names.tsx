/** The history and the settings of one name. */
import type { VNode } from 'preact';
import type {
  FreshName,
  Name,
  NameDiff,
  NameHistory,
  NameRemoved,
  NameWritten,
  PublicList,
} from '#api/client/generated/types.ts';
import { act } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { count, duration, moment, shortCid, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Badge, Blocked, Card, Empty, Facts, Loaded, Table } from '../parts/layout.tsx';
import {
  AnnouncedMark,
  PublicLink,
  PublicMark,
  PublishButton,
  warningsText,
} from '../parts/publishing.tsx';
import { goTo, linkTo, type Params } from '../route.ts';
import { linkToName } from '../tree.ts';

const changesShown = 200;
/** Two versions never change. */
const diffEveryMs = 60_000;

type Version = NameHistory['versions'][number];
type Changing = { readonly blocked: string | null };

/** The version makes a change fail if somebody else has moved the name meanwhile. */
const urlAt = ({ name, version }: Pick<Name, 'name' | 'version'>, ...below: string[]): string =>
  urlOf(['v1', 'names', name, ...below], { expectedVersion: version });

/** Asks for a name, and makes the CID its next version. */
export const giveName = (cid: string): Promise<void> =>
  act(
    {
      title: 'Point a name here',
      body: (
        <>
          <p>A name that exists gets a new version, and one that is public shows it at once.</p>
          <label>
            Name, in lower-case letters, digits and hyphens
            <input name="name" required maxLength={63} />
          </label>
        </>
      ),
      confirm: 'Save',
    },
    async ({ name = '' }) => {
      const done = await send<NameWritten>('PUT', urlOf(['v1', 'names', name]), { cid });
      goTo('files', { cid: `@${name}` });
      return `@${name} points to it.${warningsText(done)}`;
    },
  );

const rollBack = (name: Name, { version, createdAt }: Version): Promise<void> =>
  act(
    {
      title: `Roll @${name.name} back?`,
      body: (
        <p>
          The content of {moment(createdAt)} becomes a new version
          {name.public && ', and visitors see it at once'}. A second roll-back undoes that.
        </p>
      ),
      confirm: 'Roll back',
    },
    async () => {
      const done = await send<NameWritten>('POST', urlAt(name, 'rollback'), { to: version });
      return `@${name.name} has the content of version ${version} again.${warningsText(done)}`;
    },
  );

const remove = (name: Name): Promise<void> =>
  act(
    {
      title: `Remove @${name.name}?`,
      body: (
        <>
          <p>Versions that nothing else pins are deleted on every node. This cannot be undone.</p>
          {name.ipns !== null && !name.ipnsKeyMissing && (
            <p>
              The secret key of its IPNS name is deleted too. To keep that, first run{' '}
              <code>bellwether name export {name.name} FILE</code>.
            </p>
          )}
        </>
      ),
      confirm: 'Remove',
      harmful: true,
    },
    async () => {
      const { cidPublic } = await send<NameRemoved>('DELETE', urlAt(name));
      goTo('files');
      const stays = cidPublic ? ' Its content stays public as a pin or by another name.' : '';
      return `@${name.name} is removed.${stays}`;
    },
  );

function Changes({ name, to }: { name: string; to: string }): VNode {
  const url = urlOf(['v1', 'names', name, 'diff'], { to, limit: changesShown });
  const tones = { added: 'good', changed: 'accent', removed: 'bad' } as const;
  return (
    <Card title={`Changes in version ${to}`}>
      <Loaded live={useLive<NameDiff>(url, diffEveryMs)}>
        {({ changes, truncated }) => (
          <>
            <Table
              isCompact
              rows={changes}
              keyOf={({ path }) => path}
              empty="Nothing differs."
              columns={{
                Path: ({ path }) => path || '(the whole content)',
                Change: ({ change }) => <Badge tone={tones[change]}>{change}</Badge>,
              }}
            />
            {truncated && (
              <Empty>
                These are the first {changesShown}. <code>bellwether name diff</code> lists more.
              </Empty>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Versions({ name, blocked }: Changing & { name: Name }): VNode {
  const live = useLive<NameHistory>(urlOf(['v1', 'names', name.name, 'history']));
  const actionOf = (version: Version): VNode | null => {
    if (version.version === name.version) return <Badge tone="accent">current</Badge>;
    if (version.cid === name.cid) return <span class="muted">same as the current</span>;
    return (
      <button
        type="button"
        aria-label={`Roll back to ${version.version}`}
        disabled={blocked !== null}
        onClick={() => rollBack(name, version)}
      >
        Roll back
      </button>
    );
  };
  return (
    <Card
      title="Versions"
      aside={
        <span class="muted">
          the last {name.keep} are kept{name.keepForMs && `, for ${duration(name.keepForMs)}`}
          {'; quick edits count as one'}
          {name.undoMs ? `; the state before a deletion stays for ${duration(name.undoMs)}` : ''}
          {name.quotaBytes && `; the quota is ${size(name.quotaBytes)}`}
        </span>
      }
    >
      <Empty>To get one file or folder back, open a version and restore it from there.</Empty>
      <Loaded live={live}>
        {({ versions, previous }) => (
          <Table
            rows={versions}
            keyOf={({ version }) => String(version)}
            columns={{
              Version: ({ version }) => version,
              Made: ({ createdAt }) => moment(createdAt),
              Content: ({ cid, pin, ...version }) =>
                pin === 'missing' ? (
                  <Badge tone="warn">not pinned</Badge>
                ) : (
                  <>
                    <a href={linkTo('files', { cid, name: name.name })}>{shortCid(cid)}</a>
                    <PublicMark of={version} />
                    {previous && !version.public && version.version === versions[1]?.version && (
                      <div>
                        <Badge tone="warn">files public until {moment(previous.until)}</Badge>
                      </div>
                    )}
                  </>
                ),
              Changes: ({ version }) =>
                version === versions.at(-1)?.version ? (
                  <span class="muted">oldest kept</span>
                ) : (
                  <a href={linkTo('files', { name: name.name, changes: String(version) })}>
                    Show changes
                  </a>
                ),
              Action: actionOf,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Visitors({ traffic }: Pick<FreshName, 'traffic'>): VNode {
  if (traffic === null)
    return (
      <Card title="Visitors">
        <Empty>Each public gateway counts its own visitors, and this node has none.</Empty>
      </Card>
    );
  const statuses = Object.entries(traffic.statuses).map(([status, responses]) => [
    `Status ${status}`,
    count(responses),
  ]);
  const since = <span class="muted">at this node, since {moment(traffic.since)}</span>;
  return (
    <Card title="Visitors" aside={since}>
      <Facts
        of={{
          Requests: count(traffic.requests),
          Sent: size(traffic.bytes),
          ...Object.fromEntries(statuses),
        }}
      />
    </Card>
  );
}

function Announced({ name }: { name: string }): VNode {
  const listed = useLive<PublicList>('v1/public').data?.names.find((one) => one.name === name);
  return <AnnouncedMark of={listed?.announcement} />;
}

export function NameDetail({ params, blocked }: Changing & { params: Params }): VNode {
  const live = useLive<FreshName>(urlOf(['v1', 'names', params.name ?? '']));
  const buttons = (name: Name): VNode => (
    <>
      <a href={linkToName(name.name)}>Open</a>
      <PublishButton
        title={`@${name.name}`}
        isPublic={name.public}
        blocked={blocked}
        set={(isPublic) =>
          send<NameWritten>('PUT', urlAt(name), { cid: name.cid, public: isPublic })
        }
      />
      <button type="button" disabled={blocked !== null} onClick={() => remove(name)}>
        Remove
      </button>
    </>
  );
  return (
    <Loaded live={live}>
      {(name) => (
        <>
          <Card title={`@${name.name}`} aside={buttons(name)}>
            <Blocked reason={blocked} />
            {name.ipnsKeyMissing && (
              <p class="notice warn">
                Its IPNS name is not updated, because a restore left the key out.{' '}
                <code>bellwether name import</code> gives it back.
              </p>
            )}
            {name.followError !== null && <p class="notice warn">{name.followError}</p>}
            <p>
              <span class="muted">Public link: </span>
              <PublicLink of={name} />
              {name.public && <Announced name={name.name} />}
            </p>
            {name.ipns !== null && (
              <p>
                <span class="muted">IPNS: </span>
                <code>{name.ipns}</code>
              </p>
            )}
            <Facts
              of={{
                Updated: moment(name.updatedAt),
                Copies: <a href={linkTo('files', { pin: name.cid })}>Copies and policy</a>,
                ...(name.domains.length > 0 && { Domains: name.domains.join(', ') }),
                ...(!name.listing && { Listings: 'off' }),
                ...(name.previousFilesMs > 0 && {
                  'Previous files': `for ${duration(name.previousFilesMs)} after a move`,
                }),
                ...(name.follows !== null && { Follows: name.follows }),
              }}
            />
          </Card>
          {name.public && <Visitors traffic={name.traffic} />}
          {params.changes !== undefined && <Changes name={name.name} to={params.changes} />}
          <Versions name={name} blocked={blocked} />
        </>
      )}
    </Loaded>
  );
}
