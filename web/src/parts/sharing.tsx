/** Makes, lists and ends secret links. */

import type { VNode } from 'preact';
import type { Share, ShareCreated, ShareList } from '#api/client/generated/types.ts';
import { callerText } from '#base/wording/event-sentences.ts';
import { act, inform } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { moment } from '../format.ts';
import { useLive } from '../live.ts';
import { linkTo } from '../route.ts';
import { Blocked, Card, Empty, Loaded, Table } from './layout.tsx';
import { Secret } from './secret.tsx';

const unitSeconds = { minutes: 60, hours: 3600, days: 86_400 };
const daysMax = 366;

const NoGateway = (): VNode => (
  <>
    <p class="notice warn">No member runs a public gateway, so this is only the link's path.</p>
    <p>
      Restart an agent with <code class="whole">--gateway-port 8088</code>, or set{' '}
      <code>gateway.port</code> in its configuration. The link is then{' '}
      <code class="whole">http://HOST:8088</code> and the path.
    </p>
  </>
);

const showLink = (title: string, { url, urlPath, expiresAt }: ShareCreated): Promise<void> =>
  inform(
    `The link to ${title}`,
    <>
      {url === null && <NoGateway />}
      <p>It works until {moment(expiresAt)}. Copy it now, because it cannot be shown again.</p>
      <Secret text={url ?? urlPath} />
    </>,
  );

async function share(path: string, title: string): Promise<void> {
  const body = (
    <>
      <p>Whoever has the link can read this without a token. Later changes do not appear there.</p>
      <p>A folder is shared with all that is in it, also hidden files such as .env.</p>
      <div class="filters">
        <label>
          Share for <input name="count" type="number" min={1} required defaultValue={7} />
        </label>
        <label>
          Unit
          <select name="unit">
            {Object.keys(unitSeconds).map((unit) => (
              <option key={unit} selected={unit === 'days'}>
                {unit}
              </option>
            ))}
          </select>
        </label>
      </div>
    </>
  );
  await act({ title: `Share ${title}`, body, confirm: 'Make the link' }, async (fields) => {
    const ttlSeconds = Number(fields.count) * unitSeconds[fields.unit as keyof typeof unitSeconds];
    if (ttlSeconds > daysMax * unitSeconds.days)
      throw new Error(`a share lasts at most ${daysMax} days`);
    await showLink(title, await send<ShareCreated>('POST', 'v1/shares', { path, ttlSeconds }));
    return `${title} is shared.`;
  });
}

/** `path` begins with `@NAME` or the CID of a pin. */
export const ShareButton = (props: {
  path: string;
  title: string;
  blocked: string | null;
}): VNode => (
  <button
    type="button"
    aria-label={`Share ${props.title}`}
    disabled={props.blocked !== null}
    onClick={() => share(props.path, props.title)}
  >
    Share
  </button>
);

const end = ({ id, path }: Share): Promise<void> =>
  act(
    {
      title: 'End this share?',
      body: <p class="file-name">The link to {path} stops working at once, on every gateway.</p>,
      confirm: 'End',
      harmful: true,
    },
    () => send('DELETE', urlOf(['v1', 'shares', id])).then(() => 'The share has ended.'),
  );

export const Shares = ({ blocked }: { blocked: string | null }): VNode => (
  <Card title="Shares">
    <Blocked reason={blocked} />
    <Loaded live={useLive<ShareList>('v1/shares', 5000)}>
      {({ shares }) => (
        <>
          <Table
            rows={shares}
            keyOf={({ id }) => id}
            empty="Nothing is shared. “Share” beside a file or folder makes a secret link."
            columns={{
              Shared: ({ path, cid }) => (
                <a class="file-name" href={linkTo('files', { cid })}>
                  {path}
                </a>
              ),
              Made: ({ createdAt, createdBy }) =>
                `${moment(createdAt)} by ${callerText(createdBy)}`,
              Ends: ({ expiresAt }) => moment(expiresAt),
              Action: (one) => (
                <button
                  type="button"
                  aria-label={`End the share of ${one.path}`}
                  disabled={blocked !== null}
                  onClick={() => end(one)}
                >
                  End
                </button>
              ),
            }}
          />
          {shares.length > 0 && (
            <Empty>
              A link is shown only once. For a lost one, share again and end the old one.
            </Empty>
          )}
        </>
      )}
    </Loaded>
  </Card>
);
