/**
 * The `doctor` command. It checks the machine and the cluster, and gives a remedy for each problem.
 * `--adopt` finds existing daemons and proposes a configuration. It works without a running agent
 * and changes nothing.
 */

import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import { expandHome, homeFolder } from '#base/system/home.ts';
import { warningTitle } from '#base/wording/health-text.ts';
import { listeningPorts } from '#daemons/port-table.ts';
import type { Act } from '../command.ts';
import { exitCodes } from '../exit-code.ts';
import { incidentsText } from '../incident-text.ts';
import { clean, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import { findInstalls, type Install, proposalOf } from './adopt.ts';
import { checkCluster, isToldBy } from './cluster.ts';
import { engineFinding } from './engine-advice.ts';
import { checkMachine, type Finding } from './machine.ts';
import { checkNativeLibraries } from './native-libraries.ts';

const isFreePort = ({ what, detail }: Finding): boolean =>
  what.startsWith('port ') && detail === 'free';

/** Most nodes run no daemon. The finding's detail says how to install the program. */
const isMissingProgram = ({ state, what }: Finding): boolean =>
  state === 'missing' && what.startsWith('program ');

/** The `what` of a warning is its code. */
const titleOf = (what: string): string =>
  warningTitle.codes.some((code) => code === what) ? warningTitle(what) : what;

/** The problems with their remedies, and then all other findings. Free ports share one row. */
export function findingsText(findings: readonly Finding[]): string {
  const problems = findings
    .filter(({ state }) => state === 'problem')
    .map(
      ({ what, detail, remedy }) =>
        `problem   ${clean(`${titleOf(what)}: ${detail}; ${remedy}`)}\n`,
    );
  const others = findings.filter((one) => one.state !== 'problem' && !isFreePort(one));
  const rows = others.map((one) => [
    isMissingProgram(one) ? 'optional' : one.state,
    one.what,
    one.detail,
  ]);
  const ports = findings.filter(isFreePort).map(({ what }) => what.split(' ')[1]);
  if (ports.length > 0) rows.push(['ok', 'free ports', ports.join(', ')]);
  const table = tableOf(['STATE', 'WHAT', 'DETAIL'], rows);
  const advice = others
    .filter((one) => one.remedy !== null && !isMissingProgram(one))
    .map(({ what, remedy }) => `${what}: ${remedy}\n`);
  return [wrapText(problems.join('')), table, wrapText(advice.join(''))].filter(Boolean).join('\n');
}

function installsText(
  installs: readonly Install[],
  { notes, yaml }: ReturnType<typeof proposalOf>,
) {
  if (installs.length === 0) return 'nothing to adopt: no folder, process or unit of a daemon\n';
  const found = tableOf(
    ['DAEMON', 'FOLDER', 'PROCESS', 'UNIT', 'API'],
    installs.map(({ type, folder, processes, units, url }) => [
      type,
      folder,
      processes.map(({ pid }) => pid).join(' ') || null,
      units.join(' ') || null,
      url,
    ]),
  );
  const told = notes.map((note) => `# ${note}\n`).join('');
  return `${found}\nNothing was changed. For the agent's configuration:\n\n${told}${yaml}`;
}

export function addDoctorCommand(program: Command, act: Act): void {
  program
    .command('doctor')
    .description(
      'check this machine and the cluster, and suggest remedies; exits with 5 without a quorum',
    )
    .option('--adopt', 'find existing daemons and propose a configuration; changes nothing')
    .action(
      act(async ({ client, print, options, io, exit }) => {
        const home = homeFolder(io.env) ?? '/';
        const installs = await findInstalls({
          home,
          env: io.env,
          unitFolders: [
            '/etc/systemd/system',
            '/lib/systemd/system',
            join(home, '.config/systemd/user'),
          ],
        });
        if (options.adopt === true) {
          const proposal = proposalOf(installs);
          print({ installs, ...proposal }, () => installsText(installs, proposal));
          return;
        }
        const data = (options.data as string) || io.env.BELLWETHER_DATA;
        const dataFolder = resolve(data ? expandHome(data, io.env) : join(home, '.bellwether'));
        let folder = dataFolder;
        while (!existsSync(folder)) folder = dirname(folder);
        const { checkEncoding } = await import('../malformed/malformed-pins.ts');
        const listening = { tcp: listeningPorts(), udp: listeningPorts('udp') };
        const listing = client.listDaemons().catch(() => null);
        const [machine, cluster, encoding, page, listed] = await Promise.all([
          listing.then((found) =>
            checkMachine({ env: io.env, folder, listening, daemons: found?.daemons ?? [] }),
          ),
          checkCluster(client),
          checkEncoding(client),
          client.getStatus().catch(() => null),
          listing,
        ]);
        const daemons = listed?.daemons.filter(({ mode }) => mode !== 'off') ?? [];
        const used = page?.content?.engine;
        const engine = engineFinding(installs, used ? { engine: used, daemons } : null);
        const libraries = await checkNativeLibraries(dataFolder);
        const findings = [...machine, ...libraries, engine, ...cluster, ...encoding];
        const problems = findings.filter(({ state }) => state === 'problem').length;
        const incidents = page?.incidents;
        const untold = findings.filter((finding) => !isToldBy(incidents ?? [], finding));
        print(
          { problems, findings, incidents },
          () => (incidents ? incidentsText(incidents) : '') + findingsText(untold),
        );
        if (page?.degradedReason === 'no-quorum') exit(exitCodes['no leader']);
      }),
    );
}
