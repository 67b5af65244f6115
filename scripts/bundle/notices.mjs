// Writes THIRD_PARTY_NOTICES and a CycloneDX list of components, from the files that a build has
// really bundled or copied.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const licenceFile = /^(licen[cs]e|copying|notice|third.?party)/i;

/** What a package leaves out: the holder of its copyright, and code that is linked into it. */
const onnxruntime = {
  holder: 'Microsoft Corporation',
  more: "The library's own components are listed in ThirdPartyNotices.txt at https://github.com/microsoft/onnxruntime.",
};
const additions = {
  'onnxruntime-node': onnxruntime,
  'onnxruntime-common': { holder: onnxruntime.holder },
  usearch: { linked: ['numkong'] },
};

/** The manifests of packages that come only inside another package's files. */
const notInstalled = {
  'content-type': { license: 'MIT', author: 'Douglas Christopher Wilson' },
};

const iscTerms = `Permission to use, copy, modify, and/or distribute this software for any
purpose with or without fee is hereby granted, provided that the above
copyright notice and this permission notice appear in all copies.

THE SOFTWARE IS PROVIDED "AS IS" AND THE AUTHOR DISCLAIMS ALL WARRANTIES
WITH REGARD TO THIS SOFTWARE INCLUDING ALL IMPLIED WARRANTIES OF
MERCHANTABILITY AND FITNESS. IN NO EVENT SHALL THE AUTHOR BE LIABLE FOR
ANY SPECIAL, DIRECT, INDIRECT, OR CONSEQUENTIAL DAMAGES OR ANY DAMAGES
WHATSOEVER RESULTING FROM LOSS OF USE, DATA OR PROFITS, WHETHER IN AN
ACTION OF CONTRACT, NEGLIGENCE OR OTHER TORTIOUS ACTION, ARISING OUT OF OR
IN CONNECTION WITH THE USE OR PERFORMANCE OF THIS SOFTWARE.`;

/** Matches the terms of MIT, ISC, BSD, Apache or Blue Oak, as opposed to a link to them. */
const fullTerms =
  /Permission (is hereby granted|to use, copy)|Redistribution and use|TERMS AND CONDITIONS|Each contributor licenses/;

const textOf = (...path) => readFileSync(join(...path), 'utf8').trim();
const manifestIn = (folder) => JSON.parse(textOf(folder, 'package.json'));

/** The terms for packages that only name their licence, shortest first. */
function standardTerms(root) {
  const own = textOf(root, 'LICENSE');
  return new Map([
    ['ISC', iscTerms],
    ['MIT', own.slice(own.indexOf('Permission is hereby'))],
    ['Apache-2.0', textOf(root, 'node_modules/@opentelemetry/api/LICENSE')],
  ]);
}

/** The folder of the package that holds a file; undefined for the project's own files. */
const packageOf = (path) => /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1];

/** Also those in a subfolder such as `licenses`. */
const licenceTextsIn = (folder) =>
  readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => licenceFile.test(name) && !/\.[cm]?[jt]s$/.test(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap((entry) =>
      entry.isDirectory() ? licenceTextsIn(join(folder, entry.name)) : textOf(folder, entry.name),
    );

/** Code that a package took from elsewhere may have its licence in a folder further down. */
function licenceTextsAbove(file, top) {
  const folder = dirname(file);
  return folder === top ? [] : [...licenceTextsIn(folder), ...licenceTextsAbove(folder, top)];
}

/** The bundler drops all comments, including these. */
const copyrightCommentsIn = (code) =>
  (code.match(/^[ \t]*\/\*.*?\*\/|(^[ \t]*\/\/[^\n]*\n)+/gms) ?? [])
    .filter((comment) => /copyright\s*(\(c\)|©|\d{4})/i.test(comment))
    .map((comment) => comment.trim());

/** A package that is published as a bundle marks where the code of each other package begins. */
const packagesInside = (code) =>
  [...code.matchAll(/^\/\/#region \S*node_modules\/\.pnpm\/(@?[^@/]+)@([^_/]+)/gm)].map(
    ([, name, version]) => ({ name: name.replace('+', '/'), version }),
  );

/** `own` are the package's licence files, and `others` the notices of code from elsewhere. */
function componentOf(manifest, own, others, terms) {
  const { name, version, author } = manifest;
  const declared = manifest.license?.type ?? manifest.license ?? manifest.licenses?.[0]?.type;
  const licence = declared?.replace('Apache 2.0', 'Apache-2.0');
  const { holder = author?.name ?? author, more = [] } = additions[name] ?? {};
  const texts = own.length > 0 ? own : [`Copyright (c) ${holder ?? `the authors of ${name}`}`];
  const offered = licence?.replace(/[()]/g, '').split(' OR ') ?? [];
  const added = own.some((text) => fullTerms.test(text))
    ? []
    : terms.get([...terms.keys()].find((id) => offered.includes(id)));
  if (added === undefined)
    throw new Error(`${name} ${version} is bundled, but the terms of its licence are not known`);
  const text = [...new Set([texts, added, others, more].flat())].join('\n\n');
  return { name, version, licence, text };
}

/** Its licence is read from the installed version, which may be another. */
function innerComponent(root, { name, version }, terms) {
  if (name in notInstalled)
    return componentOf({ ...notInstalled[name], name, version }, [], [], terms);
  const folder = join(root, 'node_modules', name);
  if (!existsSync(folder))
    throw new Error(`${name} ${version} is bundled: add its licence to scripts/bundle/notices.mjs`);
  return componentOf({ ...manifestIn(folder), version }, licenceTextsIn(folder), [], terms);
}

/** The packages inside these files of one package, and then that package. */
function componentsIn(root, folder, files, terms) {
  const manifest = manifestIn(folder);
  const code = files
    .filter((path) => /\.([cm]?js|css)$/.test(path) && existsSync(path))
    .map((path) => `${textOf(path)}\n`);
  const others = [
    ...(additions[manifest.name]?.linked ?? []).flatMap((part) => [
      `It contains ${part}:`,
      ...licenceTextsIn(join(folder, part)),
    ]),
    ...files.flatMap((path) => licenceTextsAbove(path, folder)),
    ...code.flatMap(copyrightCommentsIn),
  ];
  return [
    ...code.flatMap(packagesInside).map((inner) => innerComponent(root, inner, terms)),
    componentOf(manifest, licenceTextsIn(folder), others, terms),
  ];
}

/** Scanners know a licence by its SPDX id. */
function cycloneDxLicences(licence) {
  if (licence === undefined) return [];
  if (/ (OR|AND) /.test(licence)) return [{ expression: licence }];
  const isId = /^(0BSD|Apache-2\.0|BlueOak-1\.0\.0|BSD-[23]-Clause|ISC|MIT|MIT-0)$/.test(licence);
  return [{ license: isId ? { id: licence } : { name: licence } }];
}

const purlOf = ({ name, version }) => `pkg:npm/${name.replace('@', '%40')}@${version}`;

function cycloneDxOf(own, components) {
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: { type: 'application', name: own.name, version: own.version } },
    components: components.map(({ name, version, licence }) => ({
      type: 'library',
      name,
      version,
      purl: purlOf({ name, version }),
      licenses: cycloneDxLicences(licence),
    })),
  };
}

/** `files` are the absolute paths of everything that went into the build. */
export function writeNotices(root, outdir, files) {
  const terms = standardTerms(root);
  const found = [...Map.groupBy(new Set(files.toSorted()), packageOf)]
    .filter(([folder]) => folder !== undefined && existsSync(join(folder, 'package.json')))
    .flatMap(([folder, paths]) => componentsIn(root, folder, paths, terms));
  const components = [...new Map(found.map((one) => [purlOf(one), one]))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, one]) => one);
  const sections = components.map(
    ({ name, version, licence = 'see its text', text }) =>
      `${'='.repeat(80)}\n${name} ${version} (${licence})\n\n${text}\n`,
  );
  const heading = 'Bellwether contains the following software.\n';
  writeFileSync(join(outdir, 'THIRD_PARTY_NOTICES'), [heading, ...sections].join('\n'));
  const list = JSON.stringify(cycloneDxOf(manifestIn(root), components), null, 2);
  writeFileSync(join(outdir, 'components.cdx.json'), `${list}\n`);
}
