// Checks the build's list of components for advisories, with `npm audit` and npm's registry.
// Exits with 1 if there are any, and with 2 if the scan did not work.
// Usage: node scripts/checks/components.mjs [dist/components.cdx.json]
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A mirror, or npm in offline mode, reports nothing. So the scan must find this package. */
const canary = { name: 'minimist', version: '0.0.8' };
const auditMsMax = 600_000;

function readComponents(file) {
  const { components } = JSON.parse(readFileSync(file, 'utf8'));
  if (!components?.length) throw new Error(`${file} lists no components`);
  for (const { name, version, purl } of components)
    if (!name || !version || !purl?.startsWith('pkg:npm/'))
      throw new Error(`${name} is not an npm package with a version`);
  return components;
}

/** Aliases let one project depend on several versions of a package. */
const aliasOf = (index) => `component-${index}`;

/** npm audits only lock files, so this writes one. Nothing is installed. */
function writeProject(folder, components) {
  const manifest = { dependencies: {} };
  const packages = { '': manifest };
  for (const [index, { name, version }] of components.entries()) {
    manifest.dependencies[aliasOf(index)] = `npm:${name}@${version}`;
    packages[`node_modules/${aliasOf(index)}`] = { name, version };
  }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  writeFileSync(
    join(folder, 'package-lock.json'),
    JSON.stringify({ lockfileVersion: 3, packages }),
  );
}

/** For each component, npm's finding or undefined. */
function audit(components) {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-audit-'));
  try {
    writeProject(folder, components);
    const args = ['audit', '--json', '--package-lock-only', '--prefix', folder];
    const options = { encoding: 'utf8', timeout: auditMsMax, maxBuffer: Infinity };
    const { stdout, stderr, error } = spawnSync('npm', args, options);
    if (error) throw error;
    const { vulnerabilities, message } = JSON.parse(stdout || '{}');
    if (!vulnerabilities) throw new Error(`npm audit failed: ${message || stderr}`);
    const findings = Object.values(vulnerabilities);
    return components.map((_, index) =>
      findings.find(({ nodes }) => nodes.includes(`node_modules/${aliasOf(index)}`)),
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

try {
  const components = readComponents(process.argv[2] ?? 'dist/components.cdx.json');
  const [canaryFinding, ...findings] = audit([canary, ...components]);
  if (!canaryFinding)
    throw new Error(`npm knows no advisory for ${canary.name} ${canary.version}, which has some`);
  for (const [index, { name, version }] of components.entries())
    for (const { title, severity, range, url } of findings[index]?.via ?? [])
      console.log(`${name} ${version}: ${title} (${severity}, affects ${range}) ${url}`);
  const count = findings.filter(Boolean).length;
  console.log(`${count} of ${components.length} components have advisories`);
  process.exitCode = count > 0 ? 1 : 0;
} catch (error) {
  console.error(`The components were not scanned: ${error.message}`);
  process.exitCode = 2;
}
