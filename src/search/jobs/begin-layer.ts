/** Decides at the start of a text job whether its pin becomes a layer, and commits that. */
import type { CidText } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { isName } from '#content/ipld/name-reference.ts';
import { type Layer, planLayer } from '../plan/layers.ts';
import { cidIn, indexerVersion, putRow, type Row } from '../plan/rows.ts';
import type { JobLog } from './job-log.ts';
import { layersFrom, layersOn, setLayer } from './layer-rows.ts';
import { packsOf } from './pin-packs.ts';
import type { RowReader } from './row-reader.ts';
import { type ContentSource, changedPaths } from './version-trees.ts';

export interface LayerDeps {
  readonly reader: RowReader;
  readonly content: ContentSource;
  /** null if this node does not embed. */
  readonly model: string | null;
}

const isIndexed = (marker: Row<'pin'> | null): marker is Row<'pin'> =>
  marker?.value.hasText === true && marker.value.indexer >= indexerVersion;

/** The marker of the latest other version of the name that is pinned and indexed, or null. */
async function nearestIndexed(
  reader: RowReader,
  cid: CidText,
  name: string,
): Promise<Row<'pin'> | null> {
  const record = isName(name) ? await reader.query('names.get', { name }) : null;
  const versions = [...new Set(record?.versions.map((version) => version.cid))];
  if (!versions.includes(cid)) return null;
  const earlier = versions.slice(versions.indexOf(cid) + 1);
  const others = [...earlier, ...versions.slice(0, versions.indexOf(cid))];
  const markers = await reader.rows('pin', others);
  const pins = await reader.pins(others);
  const found = markers.find(
    (marker, at) => pins[at] && isIndexed(marker) && marker.value.kept === undefined,
  );
  if (found) return found;
  const jobs = await reader.rows('job', earlier);
  if (jobs.some((job, at) => job?.value.stage === 'text' && pins[at]))
    throw new AgentError('overloaded', 'it waits for the results of an earlier version');
  return null;
}

/** Requests for the vectors that the versions below a layer lack. */
async function embedRequests(
  { reader, model }: LayerDeps,
  markers: readonly Row<'pin'>[],
): Promise<SimpleCommand[]> {
  const lacking = markers.filter(({ value }) => model !== null && value.model !== model);
  const cids = lacking.map(({ key }) => cidIn(key));
  const waiting = await reader.rows('embed', cids);
  const jobs = await reader.rows('job', cids);
  return cids.filter((_, at) => !waiting[at] && !jobs[at]).map((cid) => putRow('embed', cid, {}));
}

/** The layer, and the commands that fail if a version below it has changed meanwhile. */
async function plan(
  deps: LayerDeps,
  cid: CidText,
  name: string,
): Promise<{ layer: Layer; commands: SimpleCommand[] } | null> {
  const { reader, content } = deps;
  // A base that became a layer could close a circle.
  if ((await layersOn(reader, cid)).length > 0) return null;
  const nearest = await nearestIndexed(reader, cid, name);
  if (nearest === null) return null;
  const top = cidIn(nearest.key);
  const layers = await layersFrom(reader, top);
  const bases = await reader.rows(
    'pin',
    layers.map(({ base }) => base),
  );
  // Results that fill no pack are a few lines, and the removal job expects no layer on them.
  const isTiny = layers.length === 0 && (await packsOf(reader, top)).length === 0;
  if (isTiny || !bases.every(isIndexed)) return null;
  const changed = await changedPaths(content, top, cid).catch((thrown: unknown) => {
    // The other version may be lost, and this one can be indexed without it.
    if (asAgentError(thrown).code === 'stopped') throw thrown;
    return null;
  });
  const layer = changed && planLayer(changed, { cid: top, layers });
  if (layer === null) return null;
  const markers = [nearest, ...bases];
  const at = markers.findIndex(({ key }) => cidIn(key) === layer.base);
  const checks = markers
    .slice(0, at + 1)
    .map(({ key, value, version }) => putRow('pin', cidIn(key), value, version));
  return { layer, commands: [...checks, ...(await embedRequests(deps, markers.slice(at)))] };
}

/** `name` is that of the pin, or null if it must be indexed whole. */
export async function beginLayer(
  deps: LayerDeps,
  log: JobLog,
  name: string | null,
): Promise<Layer | null> {
  const { layer = null, commands = [] } =
    (name !== null && (await plan(deps, log.cid, name))) || {};
  const all = [...commands, ...(await setLayer(deps.reader, log.cid, layer))];
  if (all.length > 0) await log.commit(all);
  return layer;
}
