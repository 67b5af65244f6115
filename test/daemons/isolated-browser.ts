/**
 * Runs Chromium in a network namespace that has only a loopback device, and passes its port 80 on
 * to a Unix socket. Takes that socket, then Chromium's arguments; must run under `unshare --net`.
 */
import { execFileSync, spawn } from 'node:child_process';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';

const [socket = '', ...args] = process.argv.slice(2);
execFileSync('ip', ['link', 'set', 'lo', 'up']);
createServer((client) => pipeline(client, connect(socket), client, () => undefined)).listen(
  80,
  () => {
    // Playwright drives the browser through the descriptors 3 and 4.
    spawn('chromium', args, { stdio: [0, 1, 2, 3, 4] }).on('exit', (code) => process.exit(code));
  },
);
