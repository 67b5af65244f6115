/** Debian's HAProxy with the configuration of docs/filecoin.md. Only its addresses are replaced. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { debianServer } from './debian-programs.ts';
import { freePorts } from './e2e/ports.ts';

const install = () =>
  debianServer('haproxy', ['liblua5.3-0', 'libopentracing-c-wrapper0', 'libopentracing1']);

/** Takes the URLs of each Lotus and of its agent. */
export async function startHaproxy(
  dir: string,
  nodes: readonly { lotus: string; agent: string }[],
) {
  const [port] = await freePorts(1);
  const manual = readFileSync(new URL('../docs/filecoin.md', import.meta.url), 'utf8');
  const servers = nodes.map(
    ({ lotus, agent }, at) =>
      `  server w${at} ${new URL(lotus).host} port ${new URL(agent).port}\n`,
  );
  const text = (/```haproxy\n(.*?)```/s.exec(manual)?.[1] ?? '')
    .replace('10.0.0.10:1234', `127.0.0.1:${port}`)
    .replace(/( {2}server \w+ 10\.0\.0\.\d+:1234 port 9099\n)+/, servers.join(''));
  if (text.includes('10.0.0.')) throw new Error(`an address of the manual is left in:\n${text}`);
  writeFileSync(join(dir, 'haproxy.cfg'), text);
  const { program, env } = await install();
  const words = ['-db', '-f', join(dir, 'haproxy.cfg')];
  await execa(program, ['-c', ...words], { env });
  const haproxy = execa(program, words, { env, reject: false });
  return {
    url: `http://127.0.0.1:${port}`,
    stop: async (): Promise<void> => {
      haproxy.kill();
      await haproxy;
    },
  };
}

// Tests without a network need it downloaded beforehand.
if (import.meta.main) await install();
