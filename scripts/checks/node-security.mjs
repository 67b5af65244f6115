// Checks that the build in the working folder accepts no Node that lacks a security release of its
// major version. Exits with 1 if it does, and with 2 if the check did not work.
// BELLWETHER_NODE_RELEASES is the URL of a mirror's index.json.
import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

const indexUrl = process.env.BELLWETHER_NODE_RELEASES || 'https://nodejs.org/dist/index.json';
const fetchMsMax = 60_000;

const readJson = (file) => JSON.parse(readFileSync(file, 'utf8'));
const majorOf = (version) => parseInt(version, 10);
const compare = (a, b) => a.localeCompare(b, 'en', { numeric: true });

/** Oldest first, without prereleases. */
async function fetchReleases() {
  const response = await fetch(indexUrl, { signal: AbortSignal.timeout(fetchMsMax) });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  const index = await response.json();
  if (!Array.isArray(index) || !index.some(({ security }) => security === true))
    throw new Error('the list marks no security release');
  return index
    .filter(({ version }) => /^v\d+\.\d+\.\d+$/.test(version))
    .map(({ version, security }) => ({ version: version.slice(1), security }))
    .sort((a, b) => compare(a.version, b.version));
}

async function findProblems() {
  const { nodeRefusal } = await import(pathToFileURL('dist/node-version.mjs').href);
  const [, floor] = /^>=(\d+\.\d+\.\d+)$/.exec(readJson('package.json').engines.node) ?? [];
  if (floor === undefined) throw new Error("package.json's engines.node must be like >=26.13.1");
  const releases = await fetchReleases();
  const versions = releases.map(({ version }) => version);
  const lacking = [floor, process.versions.node].find((version) => !versions.includes(version));
  if (lacking !== undefined) throw new Error(`the list is out of date: it lacks ${lacking}`);
  const oldestAccepted = versions
    .filter((version) => nodeRefusal(version) === null)
    .filter((version, at, all) => majorOf(version) !== majorOf(all[at - 1]));
  const uses = [
    ['package.json allows', floor],
    ...oldestAccepted.map((version) => ['src/cli/node-version.ts accepts', version]),
  ];
  return uses.flatMap(([where, version]) => {
    const fix = releases.findLast(
      (one) => one.security && majorOf(one.version) === majorOf(version),
    );
    if (fix === undefined || compare(version, fix.version) >= 0) return [];
    return `${where} Node ${version}, but ${fix.version} is a security release`;
  });
}

try {
  const problems = await findProblems();
  console.log(problems.join('\n') || 'Every accepted Node has the latest security release.');
  process.exitCode = problems.length > 0 ? 1 : 0;
} catch (error) {
  console.error(`Node was not checked against ${indexUrl}: ${error.cause?.code ?? error.message}`);
  process.exitCode = 2;
}
