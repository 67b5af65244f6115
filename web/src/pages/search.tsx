/** Search, with the preview of the chosen hit and the graph around it. */

import type { ComponentChildren, VNode } from 'preact';
import { useRef } from 'preact/hooks';
import type { FileEntry } from '#api/client/generated/types.ts';
import { searchModes } from '#base/wire/enums.ts';
import { capitalized } from '#base/wording/phrases.ts';
import type { FileHits, Hit } from '#search/api.ts';
import { urlOf } from '../api.ts';
import { plural, shortCid } from '../format.ts';
import { useLive } from '../live.ts';
import { Download } from '../parts/download.tsx';
import { Graph } from '../parts/graph.tsx';
import { Badge, Card, Choice, Empty, Loaded } from '../parts/layout.tsx';
import { Preview } from '../parts/preview.tsx';
import { goTo, linkTo, onSubmit } from '../route.ts';
import { linkToName, urlBelow } from '../tree.ts';
import type { PageProps } from './page.ts';

const mediaTypes = [
  'text/*',
  'text/markdown',
  'text/html',
  'application/pdf',
  'application/json',
  'image/*',
];

const nodeOf = ({ cid, path }: Hit): string => (path === '' ? cid : `${cid}/${path}`);

function marked({ snippet, marks }: Hit): ComponentChildren {
  const pieces = marks.flatMap(({ start, end }, at) => [
    snippet.slice(marks[at - 1]?.end ?? 0, start),
    <mark key={start}>{snippet.slice(start, end)}</mark>,
  ]);
  return [...pieces, snippet.slice(marks.at(-1)?.end ?? 0)];
}

/** A node of the graph is a stored file if it is a CID, optionally with a path. */
function HitPreview({ node }: { node: string }): VNode | null {
  const [, cid, path = ''] = /^(ba[a-z2-7]{50,})(?:\/(.*))?$/s.exec(node) ?? [];
  const live = useLive<FileEntry>(cid ? urlBelow('files', cid, path, { limit: 1 }) : null, 30_000);
  if (cid === undefined || live.data?.type === 'directory') return null;
  return (
    <Card title="Preview" aside={<a href={linkTo('files', { cid, path })}>Open in Files</a>}>
      <Loaded live={live}>{(file) => <Preview cid={cid} file={file} />}</Loaded>
    </Card>
  );
}

export function Search({ status, params }: PageProps): VNode {
  const { q = '', mode, mediaType } = params;
  const query = { q, mode, mediaType };
  const url =
    q.trim() === '' ? null : urlOf(['v1', 'search'], { ...query, limit: 20, operators: 'true' });
  const { indexed, files = indexed, pending } = status.indexing;
  const live = useLive<FileHits & { notice: string | null }>(url, pending > 0 ? 2000 : 10_000);
  const side = useRef<HTMLDivElement>(null);
  const [best] = live.data?.hits ?? [];
  const around = params.around ?? (best && nodeOf(best));
  const linkOf = (node: string): string => linkTo('search', { ...query, around: node });
  const titleOf = (node: string): string =>
    live.data?.hits.find((hit) => nodeOf(hit) === node)?.name ||
    shortCid(node.split('/').at(-1) ?? '');
  return (
    <>
      <form key={url} class="card filters" onSubmit={onSubmit((fields) => goTo('search', fields))}>
        <label class="wide">
          Words or a question <input name="q" type="search" defaultValue={q} maxLength={2000} />
        </label>
        <Choice
          label="Match by"
          name="mode"
          value={mode}
          of={searchModes.filter((each) => each !== 'hybrid')}
          titles={{ '': 'words and meaning', text: 'words', semantic: 'meaning' }}
        />
        <Choice label="Type" name="mediaType" value={mediaType} of={mediaTypes} />
        <button type="submit" class="primary">
          Search
        </button>
      </form>
      {url === null ? (
        <Empty>
          {plural(files, 'file')} can be found
          {pending > 0 && `; ${plural(pending, 'pin')} still to be indexed`}.
        </Empty>
      ) : (
        <div class="columns">
          <Card title="Results">
            <Loaded live={live}>
              {({ hits, notice, incomplete }) => (
                <>
                  {notice !== null && (
                    <p class="notice warn">{notice.split('. ').map(capitalized).join('. ')}.</p>
                  )}
                  {hits.length === 0 && (
                    <Empty>{incomplete ? 'Nothing was found so far.' : 'Nothing was found.'}</Empty>
                  )}
                  <ol class="hits">
                    {hits.map((hit) => (
                      <li key={nodeOf(hit)} aria-current={nodeOf(hit) === around}>
                        <h3>
                          <a
                            href={linkOf(nodeOf(hit))}
                            onClick={() => side.current?.scrollIntoView({ block: 'nearest' })}
                          >
                            {hit.path || hit.name || shortCid(hit.cid)}
                          </a>
                          {hit.mediaType && <Badge>{hit.mediaType}</Badge>}
                        </h3>
                        <p>{marked(hit)}</p>
                        <div class="buttons">
                          <Download cid={hit.cid} path={hit.path} name={hit.name} />
                          {hit.inName ? (
                            <a href={linkToName(hit.inName, hit.path)}>In @{hit.inName}</a>
                          ) : (
                            <a href={linkTo('files', { pin: hit.cid })}>
                              In pin {hit.pinName || shortCid(hit.cid)}
                            </a>
                          )}
                        </div>
                      </li>
                    ))}
                  </ol>
                </>
              )}
            </Loaded>
          </Card>
          {around !== undefined && (
            <div class="stack beside" ref={side}>
              <HitPreview node={around} />
              <Card title={`Graph around ${titleOf(around)}`}>
                <Graph node={around} linkOf={linkOf} />
              </Card>
            </div>
          )}
        </div>
      )}
    </>
  );
}
