// npm's `postinstall`: fetches search's native library for this machine's platform, or for that of
// `npm install --os --cpu`. If npm blocks this script, the agent fetches the library itself.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const own = (path) => new URL(`../${path}`, import.meta.url);

// A checkout has its native packages in search-libraries/.
if (existsSync(own('search-libraries'))) process.exit(0);

const { nodeRefusal, platformRefusal } = await import(own('dist/node-version.mjs').href);
const os = process.env.npm_config_os || process.platform;
const cpu = process.env.npm_config_cpu || process.arch;
const refusal = platformRefusal(os, cpu) ?? nodeRefusal(process.versions.node);
if (refusal !== null) {
  // After this failure, npm keeps the release that was installed before.
  console.error(`bellwether: ${refusal}`);
  process.exit(1);
}

const words = [fileURLToPath(own('dist/install-native.mjs')), `${os}-${cpu}`];
if (spawnSync(process.execPath, words, { stdio: 'inherit' }).status !== 0)
  console.error('bellwether: the agent tries again when it first embeds a text');
