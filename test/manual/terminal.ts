/** A reader's terminal: one bash in an empty folder, which runs the blocks of the manual. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, vi } from 'vitest';
import { present } from '#base/assert.ts';
import { freePorts } from '../e2e/ports.ts';
import { nodeBinary, programIn } from '../e2e/program.ts';
import { type Block, missingLines } from './blocks.ts';

export interface Terminal {
  /** Returns what the script printed, and throws if any of its commands fails. */
  run(script: string): Promise<string>;
  /** Runs the blocks, and checks that each prints what the page shows. */
  follow(blocks: readonly Block[]): Promise<void>;
}

/** The manual's nodes listen on 431x, 831x and 931x. Free ports take their place. */
async function portReplacer(): Promise<(text: string) => string> {
  const ports = await freePorts(30);
  return (text) =>
    text.replace(/\b([489])31(\d)\b/g, (_, kind: string, node: string) =>
      String(ports['489'.indexOf(kind) * 10 + Number(node)]),
    );
}

/** Puts the program on the path, and in `dist` as in a clone. Returns the folder for the path. */
function install(folder: string): string {
  const program = programIn(folder);
  const bin = join(folder, 'bin');
  mkdirSync(bin);
  symlinkSync(nodeBinary(), join(bin, 'node'));
  writeFileSync(join(bin, 'bellwether'), `#!/bin/sh\nexec node '${program}' "$@"\n`, {
    mode: 0o755,
  });
  symlinkSync(dirname(program), join(folder, 'dist'));
  return bin;
}

/** `wrapper` is a command that runs the shell. */
export async function openTerminal(
  env: Readonly<Record<string, string>> = {},
  wrapper: readonly string[] = [],
): Promise<Terminal> {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-manual-'));
  const withPorts = await portReplacer();
  const [file = '', ...args] = [...wrapper, 'bash'];
  const bash = spawn(file, args, {
    cwd: folder,
    // A group of its own, so that its background jobs end with it.
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore'],
    env: {
      ...process.env,
      PATH: `${install(folder)}:${process.env.PATH}`,
      TMPDIR: folder,
      XDG_CACHE_HOME: join(folder, 'cache'),
      COLUMNS: undefined,
      no_proxy: 'localhost,.localhost,127.0.0.1',
      ...env,
    },
  });
  onTestFinished(async () => {
    const closed = once(bash, 'close');
    process.kill(-present(bash.pid, 'the pid of bash'), 'SIGKILL');
    await closed;
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  });
  const answers = createInterface({ input: bash.stdout });
  bash.stdin.write(`shopt -s expand_aliases; set -o pipefail; trap 'failure=$?' ERR\n`);

  async function run(script: string): Promise<string> {
    const input = join(folder, 'block.sh');
    const output = join(folder, 'block.out');
    writeFileSync(input, `${withPorts(script)}\n`);
    bash.stdin.write(`failure=0; . '${input}' </dev/null >'${output}' 2>&1; echo $failure\n`);
    const [failure] = (await once(answers, 'line')) as [string];
    const printed = readFileSync(output, 'utf8');
    if (failure !== '0') throw new Error(`exit code ${failure} in:\n${script}\n\n${printed}`);
    return printed;
  }

  async function check({ script, output }: Block): Promise<void> {
    const printed = await run(script);
    expect(missingLines(withPorts(output), printed), `${script}\n\n${printed}`).toEqual([]);
  }

  async function follow(blocks: readonly Block[]): Promise<void> {
    for (const block of blocks) {
      if (block.repeats) await vi.waitFor(() => check(block), { timeout: 90_000, interval: 250 });
      else await check(block);
    }
  }

  return { run, follow };
}
