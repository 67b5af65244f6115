/** The `ui` command, which prints and opens a link that signs in to the dashboard once. */
import { spawn } from 'node:child_process';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { firstAnswering } from '#api/client/connect.ts';
import type { Client } from '#api/client/index.ts';
import { isLoopbackUrl } from '#base/system/loopback.ts';
import type { Act, Context } from '../command.ts';

/** The code is in the fragment, which reaches no proxy's log. */
export async function signInLink(client: Client): Promise<string> {
  const { code } = await client.createSignInCode();
  return `${client.url}/#/sign-in?code=${code}`;
}

/** Other users can read a command line, so the browser gets a private file that leads on. */
async function openInBrowser(link: string): Promise<void> {
  const file = join(await mkdtemp(join(tmpdir(), 'bellwether-ui-')), 'open.html');
  await writeFile(file, `<meta http-equiv="refresh" content="0;url=${encodeURI(link)}">`);
  const opener = process.platform === 'darwin' ? 'open' : 'xdg-open';
  const child = spawn(opener, [file], { stdio: 'ignore', detached: true });
  // The link has been printed, so a missing opener costs nothing.
  child.on('error', () => undefined).unref();
}

async function ui({ client: agents, io, options, json, print }: Context): Promise<void> {
  const client = await firstAnswering(agents);
  const { url } = client;
  const link = await signInLink(client);
  print({ url: link }, () => `${link}\n`);
  if (json) return;
  io.err('It signs in one browser tab, within 10 minutes.\n');
  const hasDesktop = process.platform === 'darwin' || io.env.DISPLAY || io.env.WAYLAND_DISPLAY;
  const { port } = new URL(url);
  if (io.env.SSH_CONNECTION && isLoopbackUrl(url))
    io.err(`On your own machine, first run: ssh -L ${port}:127.0.0.1:${port} HOST\n`);
  else if (options.open === true && io.screen !== undefined && hasDesktop)
    await openInBrowser(link);
}

export function addUiCommand(program: Command, act: Act): void {
  program
    .command('ui')
    .description('print and open a link that signs in to the dashboard once')
    .option('--no-open', 'only print the link')
    .action(act(ui));
}
