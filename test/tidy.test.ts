/**
 * Checks the structure of the source: which module may import which, what pure code may not use,
 * and that the unit tests mirror the source folders.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');

/** Each folder of `src/` imports only from those after it. */
const folders = [
  'cli',
  'agent',
  'api',
  'files',
  'fleet',
  'search',
  'replication',
  'content',
  'cluster',
  'daemons',
  'base',
];

type Layers = Record<string, readonly string[]>;

/** The layer `base` is only the files at the top of that folder. */
const wire = ['base', 'base/wire'];
const wording = [...wire, 'base/wording'];
const system = [...wire, 'base/system'];
const base = [...wording, 'base/system'];
const consensus = 'cluster/consensus';
const catalog = 'cluster/catalog';
const prediction = 'cluster/prediction';
const health = 'cluster/health';
const operations = 'fleet/operations';

/** Code without I/O, timers, clock or randomness of its own, so that the simulator can run it. */
const pureLayers: Layers = {
  base: [],
  'base/wire': ['base'],
  'base/wording': wire,
  [consensus]: wording,
  [catalog]: [...wire, consensus],
  [prediction]: [...wording, consensus, catalog],
  'cluster/trust/rules': wire,
  'cluster/health/rules': [...wording, prediction, 'daemons/supervise'],
  'replication/plan': [...wording, catalog],
  'replication/machine': [...wire, catalog],
  'replication/holder': [...wire, catalog, 'replication/machine'],
  'replication/leader': [...wire, catalog, prediction, 'replication/machine', 'replication/plan'],
  'daemons/supervise': wording,
  'search/plan': [...wire, 'search'],
  'files/names/edit': [...wire, catalog, 'replication/machine', 'replication/plan', 'search/plan'],
  'fleet/locks/rules': wire,
  'fleet/daemons/rules': wire,
  'fleet/restarts/rules': wire,
  'fleet/filecoin/rules': wording,
  'fleet/monitoring/rules': [...wording, prediction],
};
const pure = Object.keys(pureLayers);

/** Layers of which each may import from those after it, and from `below`. */
const stack = (names: readonly string[], below: readonly string[]): Layers =>
  Object.fromEntries(names.map((name, at) => [name, [...names.slice(at + 1), ...below]]));

const belowMember = [...base, consensus, catalog, prediction, 'cluster/log', 'cluster/mesh'];
const member = [
  'access',
  'node',
  'membership',
  'trust',
  'replica',
  'telemetry',
  'config',
  'datadir',
].map((name) => `cluster/${name}`);
const belowHealth = [...belowMember, ...member, 'daemons'];
const belowReplication = [...belowHealth, health, 'content'];
const belowFleet = [...belowReplication, 'replication'];
const ofDaemons = ['fleet/daemons', 'fleet/federation', 'fleet/filecoin', 'fleet/restarts'];
const services = ['daemons', ...member, health, 'replication', 'search', 'fleet'];
const belowPins = [...system, catalog, 'content', ...member];
const belowApis = [...base, catalog, 'cluster/mesh', 'content', ...services, 'files'];

/** A layer may import from itself and from the layers named here, with their subfolders. */
const layers: Layers = {
  ...pureLayers,
  'base/system': wire,
  daemons: base,
  'cluster/mesh/pnet': wire,
  'cluster/mesh': system,
  'cluster/log': [...system, consensus, catalog],
  ...stack(member, [...belowMember, 'cluster/trust/rules', 'daemons']),
  [health]: belowHealth,
  content: [...system, 'cluster/mesh/pnet', 'cluster/datadir', 'daemons'],
  replication: belowReplication,
  search: [...belowMember, ...member, health, 'content'],
  [operations]: belowFleet,
  ...stack(ofDaemons, [...belowFleet, operations]),
  'fleet/monitoring': belowFleet,
  'fleet/locks': [...belowMember, ...member],
  'fleet/status': [...belowFleet, 'search', 'fleet'],
  'files/pins': [
    ...belowPins,
    ...ofDaemons,
    'daemons',
    health,
    'replication',
    'search',
    operations,
    'fleet/status',
  ],
  'files/publish': [...belowPins, 'cluster/health/rules', 'files/pins'],
  'files/names': [
    ...belowPins,
    'daemons',
    'replication',
    'search/plan',
    'files/pins',
    'files/publish',
  ],
  'files/buckets': [...belowPins, 'files/pins', 'files/names'],
  'files/backup': [
    ...belowPins,
    'cluster/log',
    'replication',
    operations,
    'files/pins',
    'files/publish',
    'files/names',
  ],
  'api/client': ['base'],
  'api/mcp': [...system, 'daemons', 'search', 'api/client'],
  'api/http': [...belowApis, 'api/mcp', 'api/client'],
  'api/s3': [...belowPins, ...wording, 'fleet/status', 'files/pins', 'files/buckets', 'api/http'],
  agent: [...belowApis, 'cluster/log', consensus, 'api/http', 'api/s3', 'api/client'],
  cli: [...base, prediction, 'content/ipld', ...services, 'files', 'agent', 'api'],
};

const isBelow = (path: string, folder: string): boolean =>
  folder === 'base' ? dirname(path) === 'src/base' : path.startsWith(`src/${folder}/`);

/** The innermost layer that holds a file. */
const layerOf = (path: string): string =>
  Object.keys(layers)
    .filter((layer) => isBelow(path, layer))
    .sort((a, b) => b.length - a.length)[0] ?? '';

/** What pure code may not use. */
const bans: readonly (readonly [RegExp, string])[] = [
  [/\basync\b|\bawait\b|\bPromise\b/, 'async'],
  [/\bDate\b/, 'Date'],
  [/\bMath\.random\b/, 'Math.random'],
  [/\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b/, 'timers'],
  [/\bprocess\.|\bperformance\./, 'process'],
  [/\bconsole\.|from 'pino'/, 'a logger'],
  [/from 'node:(fs|net|http|child_process|worker_threads|os|dns|tls)/, 'a Node I/O module'],
];

/** Packages that only some folders may import. */
const owners: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^(libp2p$|@libp2p\/|@chainsafe\/)/, ['cluster/mesh', 'content/transfer', 'content/ipns']],
  [/^(ipfs-unixfs|blockstore-fs|@ipld\/)/, ['content']],
  [/^fastify/, ['api/http', 'api/s3']],
  [/^commander/, ['cli']],
];

const columnsMax = 100;

interface Source {
  readonly path: string;
  readonly layer: string;
  readonly text: string;
  readonly lines: readonly string[];
}

function filesBelow(folder: string): string[] {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
    .map((entry) => join(entry.parentPath, entry.name));
}

function sourceOf(path: string): Source {
  const text = readFileSync(path, 'utf8');
  const shown = relative(root, path);
  return { path: shown, layer: layerOf(shown), text, lines: text.split('\n') };
}

const sources: readonly Source[] = filesBelow(join(root, 'src')).map(sourceOf);

/** The text without comments and strings, so that prose may name what code may not use. */
function code(text: string): string {
  return text
    .replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, ' '))
    .replace(/(^|[^:'"`])\/\/.*$/gm, '$1')
    .replace(/'(?:[^'\\\n]|\\.)*'/g, "''");
}

function importsOf(text: string): string[] {
  return [...text.matchAll(/(?:from|import)\s*\(?\s*'([^']+)'/g)].map((match) => match[1] ?? '');
}

test('every source file belongs to a layer in the import table', () => {
  const unknown = sources
    .filter((source) => !(source.layer in layers))
    .map((source) => source.path);
  expect(unknown).toEqual([]);
});

const folderOf = (path: string): string => path.split('/')[1] ?? '';
const isOwn = (target: string): boolean =>
  target.startsWith('.') || folders.some((folder) => target.startsWith(`#${folder}/`));
const resolved = (from: string, target: string): string =>
  target.startsWith('#') ? `src/${target.slice(1)}` : join(dirname(from), target);

/** The files of this project that a file imports, with their paths from the root. */
const targetsOf = ({ path, text }: Source): string[] =>
  importsOf(text)
    .filter(isOwn)
    .map((target) => resolved(path, target));

test('architecture.md lists the folders in their order', () => {
  const page = readFileSync(join(root, 'docs/architecture.md'), 'utf8');
  expect([...page.matchAll(/^\| \*\*`(\w+)\/`\*\*/gm)].map(([, name]) => name)).toEqual(folders);
  expect(readdirSync(join(root, 'src')).sort()).toEqual(folders.toSorted());
});

test('imports go down only', () => {
  const wrong: string[] = [];
  for (const source of sources) {
    for (const path of targetsOf(source)) {
      const isAllowed = [source.layer, ...(layers[source.layer] ?? [])].some((layer) =>
        isBelow(path, layer),
      );
      const isUp = folders.indexOf(folderOf(path)) < folders.indexOf(folderOf(source.path));
      if (!isAllowed || isUp) wrong.push(`${source.path} imports ${path}`);
    }
    for (const target of importsOf(source.text))
      for (const [pattern, allowed] of owners)
        if (pattern.test(target) && !allowed.some((folder) => isBelow(source.path, folder)))
          wrong.push(`${source.path} imports ${target}: only ${allowed.join(', ')} may`);
  }
  expect(wrong).toEqual([]);
});

test('an import from another folder begins with #, and no other does', () => {
  const wrong = sources.flatMap(({ path, text }) =>
    importsOf(text)
      .filter(isOwn)
      .filter((to) => to.startsWith('#') === (folderOf(resolved(path, to)) === folderOf(path)))
      .map((target) => `${path} imports ${target}`),
  );
  expect(wrong).toEqual([]);
});

test('no exported type name stands for two things within a folder', () => {
  const exported = sources
    .filter(({ path }) => !path.includes('/generated/'))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/^export (?:type|interface|class) (\w+)/gm)].map(([, name]) => ({
        name,
        path,
      })),
    );
  const byName = Map.groupBy(exported, ({ name, path }) => `${folderOf(path)} ${name}`);
  expect([...byName.values()].filter(({ length }) => length > 1)).toEqual([]);
});

test('the simulator runs only pure code', () => {
  const wrong = filesBelow(join(root, 'test/sim'))
    .filter((path) => !path.endsWith('.test.ts'))
    .flatMap((path) => targetsOf(sourceOf(path)))
    .filter((path) => path.startsWith('src/') && !pure.includes(layerOf(path)));
  expect(wrong).toEqual([]);
});

/** The rules of consensus share one state, whose type names the part of each. */
const withoutSharedTypes = (source: Source): Source =>
  source.layer === consensus
    ? { ...source, text: source.text.replace(/^import type [^;]*;/gm, '') }
    : source;

test('no files import each other in a circle', () => {
  const waiting = new Map(
    sources.map((source) => [source.path, targetsOf(withoutSharedTypes(source))]),
  );
  // Files that import nothing that is left, or that nothing imports, are in no circle.
  for (let size = 0; size !== waiting.size;) {
    size = waiting.size;
    const imported = new Set([...waiting.values()].flat());
    for (const [path, targets] of waiting)
      if (!imported.has(path) || !targets.some((target) => waiting.has(target)))
        waiting.delete(path);
  }
  expect([...waiting.keys()]).toEqual([]);
});

/** What an API may not do. The timers that it has end with their response. */
const apiBans: readonly (readonly [RegExp, string])[] = [
  [/\bpropose\b|\bproposerOf\b|\bcommit\(/, 'proposes'],
  [/\bcreateReconcileLoop\b|\bcreatePinset\b|\.loops\b/, 'runs a loop'],
  [/\bDatabaseSync\b|\bopenDatabase\b|\bcreatePublicContent\b/, 'has a database'],
  [/(?<!each)\.handle\(/, "calls a route's handler"],
];
const responseTimers = ['src/api/http/server/access.ts', 'src/api/http/v1/event.ts'];

test('http/ only translates', () => {
  const apis = sources.filter(({ layer }) => layer === 'api/http' || layer === 'api/s3');
  const wrong = apis.flatMap(({ path, text }) =>
    apiBans.flatMap(([pattern, what]) => (pattern.test(code(text)) ? `${path} ${what}` : [])),
  );
  expect(wrong).toEqual([]);
  const timers = apis.filter(({ text }) => /\bsetInterval\b/.test(code(text)));
  expect(timers.map(({ path }) => path).sort()).toEqual(responseTimers);
});

test('no API imports the routes of another', () => {
  const apiOf = (path: string) => /^src\/api\/http\/(v1|gateway|compat\/\w+)\//.exec(path)?.[1];
  const hasRoutes = new Set(
    sources.flatMap(({ path, text }) => (/\bRoute\b/.test(code(text)) ? path : [])),
  );
  const wrong = sources
    .filter(({ path }) => isBelow(path, 'api/http') && path !== 'src/api/http/server/routes.ts')
    .flatMap((source) =>
      targetsOf(source)
        .filter((target) => ![undefined, apiOf(source.path)].includes(apiOf(target)))
        .filter((target) => hasRoutes.has(target))
        .map((target) => `${source.path} imports ${target}`),
    );
  expect(wrong).toEqual([]);
});

test('the folders of content/ import only from those below them', () => {
  const order = ['ipld', 'stores', 'transfer', 'copies', 'top level', 'thread'];
  const rankOf = (path: string) =>
    order.indexOf(/^src\/content\/(\w+)\//.exec(path)?.[1] ?? 'top level');
  const wrong = sources
    .filter(({ layer }) => layer === 'content')
    .flatMap((source) =>
      targetsOf(source)
        // The engine's interface has the types that all folders share.
        .filter((target) => isBelow(target, 'content') && target !== 'src/content/api.ts')
        .filter((target) => rankOf(target) > rankOf(source.path))
        .map((target) => `${source.path} imports ${target}`),
    );
  expect(wrong).toEqual([]);
});

test('pure code has no I/O, clock or randomness', () => {
  const wrong: string[] = [];
  for (const source of sources) {
    if (!pure.includes(source.layer)) continue;
    for (const [pattern, what] of bans) {
      const bare = what.startsWith('a ') ? source.text : code(source.text);
      const line = bare.split('\n').findIndex((text) => pattern.test(text));
      if (line >= 0) wrong.push(`${source.path}:${line + 1} uses ${what}`);
    }
  }
  expect(wrong).toEqual([]);
});

test('the rules of pins, names, buckets and publishing wait for nothing, and read no clock', () => {
  const rules = sources.filter(({ path }) =>
    /^src\/files\/(pins|names|buckets|publish)\/(?!edit\/)(\w+\/)?(rules|placement)\.ts$/.test(
      path,
    ),
  );
  const impure = /\b(async|await|Promise|deps|performance|random)\b|Date\.now|Date\(\)/;
  expect(rules.length).toBeGreaterThan(0);
  expect(rules.filter(({ text }) => impure.test(code(text))).map(({ path }) => path)).toEqual([]);
});

test('comments and strings, which the formatter leaves alone, fit its line width', () => {
  const wrong: string[] = [];
  for (const { path, lines } of sources) {
    lines.forEach((line, i) => {
      if (line.length > columnsMax && !/http(?!\/)/.test(line))
        wrong.push(`${path}:${i + 1}: ${line.length} columns`);
    });
  }
  expect(wrong).toEqual([]);
});

test('one file reads the space of a disk, because its unit is easy to get wrong', () => {
  const readers = sources.filter(({ text }) => /\bstatfs(Sync)?\b/.test(code(text)));
  expect(readers.map(({ path }) => path)).toEqual(['src/base/system/disk-space.ts']);
});

test('no file has a marker for later work, a skipped test or a swallowed error', () => {
  const wrong: string[] = [];
  const all = [
    ...sources.map((source) => source.path),
    ...filesBelow(join(root, 'test')).map((path) => relative(root, path)),
  ];
  for (const path of all) {
    if (path === 'test/tidy.test.ts') continue;
    const text = readFileSync(join(root, path), 'utf8');
    text.split('\n').forEach((line, i) => {
      if (/\b(TODO|FIXME|XXX)\b|@ts-(ignore|expect-error|nocheck)|\bas any\b|: any\b/.test(line))
        wrong.push(`${path}:${i + 1}: ${line.trim()}`);
      // What the machine lacks is the one reason to leave a test out: test/machine.ts.
      if (/\b(it|test|describe|context)\.(skip|todo|only|runIf)/.test(line))
        wrong.push(`${path}:${i + 1}: ${line.trim()}`);
      if (/catch *(\([a-zA-Z_]*\))? *\{ *\}/.test(line))
        wrong.push(`${path}:${i + 1}: an error is swallowed`);
    });
  }
  expect(wrong).toEqual([]);
});

test('every source file opens by saying what it owns', () => {
  const wrong = sources
    .filter((source) => !/^(#!.*\n)?\/\*\*/.test(source.text))
    .map((source) => source.path);
  expect(wrong).toEqual([]);
});

test('unit tests mirror the source folders', () => {
  const wrong = filesBelow(join(root, 'test/unit'))
    .map((path) => relative(join(root, 'test/unit'), path))
    .filter((path) => !existsSync(join(root, 'src', dirname(path))));
  expect(wrong).toEqual([]);
});

test('the image names its user by number: Kubernetes takes no name for one that is not root', () => {
  const dockerfile = readFileSync(join(root, 'Dockerfile'), 'utf8');
  const [, user, group] = /^USER (\d+):(\d+)$/m.exec(dockerfile) ?? [];
  expect(dockerfile).toContain(`groupadd --gid ${group} bellwether`);
  expect(dockerfile).toContain(`useradd --uid ${user} --gid ${group} `);
});
