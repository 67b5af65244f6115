// Records every format, as this version writes it, into test/fixtures/formats/VERSION. Run it once
// per release. Tests read every recording, and a recording is never replaced. It also lists the
// commands and flags in test/fixtures/commands. It needs the daemons: scripts/install-daemons.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runCommand } from '../test/e2e/command.ts';
import { recordFormats } from '../test/formats/record.ts';
import { recordAgent } from '../test/formats/record-agent.ts';
import { commandsOf } from '../test/upgrade/surface.ts';

const root = join(fileURLToPath(new URL('.', import.meta.url)), '..');
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const dir = join(root, 'test/fixtures/formats', version);
if (existsSync(dir)) {
  process.stderr.write(`${dir} exists. A recording is never replaced; raise the version first.\n`);
  process.exit(2);
}
await recordFormats(dir);
await recordAgent(join(dir, 'agent'), 'kubo');
await recordAgent(join(dir, 'agent-embedded'), 'embedded');
await recordAgent(join(dir, 'agent-ipfs-cluster'), 'ipfs-cluster');
const commands = await commandsOf((words) => runCommand(join(root, 'dist/bellwether.mjs'), words));
writeFileSync(join(root, 'test/fixtures/commands', `${version}.txt`), `${commands.join('\n')}\n`);
process.stdout.write(`recorded ${dir}\n`);
