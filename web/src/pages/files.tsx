/** The Files page: the tree of names and pins, a place in it, the shares, or the copies of pins. */
import type { VNode } from 'preact';
import { Shares } from '../parts/sharing.tsx';
import { TopUpload } from '../parts/top-upload.tsx';
import { linkTo } from '../route.ts';
import { FileView } from './file-view.tsx';
import { NameDetail } from './names.tsx';
import { type PageProps, whyNoChanges } from './page.ts';
import { PinDetail } from './pin-detail.tsx';
import { PinList } from './pin-list.tsx';
import { TopLevel } from './top-level.tsx';

const views = { 'All files': undefined, Shares: 'shares', Copies: 'copies' };

function View({ status, alerts, params }: PageProps): VNode {
  const blocked = whyNoChanges(status);
  if (params.pin !== undefined) return <PinDetail cid={params.pin} status={status} />;
  if (params.view === 'copies') return <PinList {...{ status, alerts, params }} />;
  if (params.view === 'shares') return <Shares blocked={blocked} />;
  if (params.cid !== undefined) return <FileView params={params} blocked={blocked} />;
  if (params.name !== undefined) return <NameDetail params={params} blocked={blocked} />;
  return (
    <>
      <TopUpload blocked={blocked} />
      <TopLevel status={status} params={params} />
    </>
  );
}

export function Files(props: PageProps): VNode {
  const shown = props.params.pin === undefined ? props.params.view : views.Copies;
  return (
    <>
      <nav class="tabs" aria-label="Views">
        {Object.entries(views).map(([title, view]) => (
          <a
            key={title}
            href={linkTo('files', { view })}
            aria-current={view === shown ? 'true' : undefined}
          >
            {title}
          </a>
        ))}
      </nav>
      <View {...props} />
    </>
  );
}
