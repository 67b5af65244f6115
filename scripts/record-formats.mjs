// Records every format, as this version writes it, into test/fixtures/formats/VERSION. Run it once
// per release. Tests read every recording, and a recording is never replaced. It needs kubo:
// scripts/install-daemons.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { recordFormats } from '../test/formats/record.ts';
import { recordAgent } from '../test/formats/record-agent.ts';

const root = join(fileURLToPath(new URL('.', import.meta.url)), '..');
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const dir = join(root, 'test/fixtures/formats', version);
if (existsSync(dir)) {
  process.stderr.write(`${dir} exists. A recording is never replaced; raise the version first.\n`);
  process.exit(2);
}
await recordFormats(dir);
await recordAgent(join(dir, 'agent'));
process.stdout.write(`recorded ${dir}\n`);
