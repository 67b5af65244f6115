// Writes THIRD_PARTY_NOTICES and a CycloneDX list of components, from the files that a build has
// really bundled or copied.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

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

/** The folder of the package that holds a file; undefined for the project's own files. */
const packageOf = (path) => /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1];

const licenceTextsIn = (folder) =>
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && licenceFile.test(entry.name))
    .map(({ name }) => name)
    .sort()
    .map((name) => readFileSync(join(folder, name), 'utf8').trim());

function componentIn(folder, mitTerms) {
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const { name, version, author } = manifest;
  const declared = manifest.license?.type ?? manifest.license ?? manifest.licenses?.[0]?.type;
  const { holder = author?.name ?? author, more, linked = [] } = additions[name] ?? {};
  const texts = licenceTextsIn(folder);
  if (texts.length === 0 && declared === undefined)
    throw new Error(`${name} ${version} is bundled, but names no licence`);
  if (texts.length === 0)
    texts.push(
      `Copyright (c) ${holder ?? `the authors of ${name}`}`,
      /\bMIT\b/.test(declared) && !declared.includes(' AND ')
        ? mitTerms
        : `The package has no licence file. Its terms are ${declared}: https://spdx.org/licenses/`,
    );
  for (const part of linked)
    texts.push(`It contains ${part}:`, ...licenceTextsIn(join(folder, part)));
  if (more !== undefined) texts.push(more);
  return { name, version, licence: declared ?? 'see its text', text: texts.join('\n\n') };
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
      licenses: [
        / (OR|AND) /.test(licence) ? { expression: licence } : { license: { name: licence } },
      ],
    })),
  };
}

/** `files` are the absolute paths of everything that went into the build. */
export function writeNotices(root, outdir, files) {
  const ownLicence = readFileSync(join(root, 'LICENSE'), 'utf8');
  const mitTerms = ownLicence.slice(ownLicence.indexOf('Permission is hereby')).trim();
  const found = [...new Set(files.flatMap((path) => packageOf(path) ?? []))]
    .filter((folder) => existsSync(join(folder, 'package.json')))
    .map((folder) => componentIn(folder, mitTerms));
  const components = [...new Map(found.map((one) => [purlOf(one), one]))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, one]) => one);
  const sections = components.map(
    ({ name, version, licence, text }) =>
      `${'='.repeat(80)}\n${name} ${version} (${licence})\n\n${text}\n`,
  );
  const heading = 'Bellwether contains the following software.\n';
  writeFileSync(join(outdir, 'THIRD_PARTY_NOTICES'), [heading, ...sections].join('\n'));
  const own = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const list = JSON.stringify(cycloneDxOf(own, components), null, 2);
  writeFileSync(join(outdir, 'components.cdx.json'), `${list}\n`);
}
