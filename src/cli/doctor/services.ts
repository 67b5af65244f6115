/**
 * Finds installed services and nightly backups whose program is gone. They name Node and the
 * program by their paths, which an upgrade of either can change.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { homeFolder } from '#base/system/home.ts';
import type { Io } from '../io.ts';

const backupScript = 'bellwether-nightly-backup.sh';

export interface LostProgram {
  /** The unit or the script. */
  readonly file: string;
  readonly program: string;
  readonly remedy: string;
}

/** What this user may not read is not known to be wrong. */
function orNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

const isGone = (path: string): boolean =>
  orNull(() => statSync(path, { throwIfNoEntry: false })) === undefined;

/** The first two words of a unit's command, which `unitArgument` has quoted. */
function programOfUnit(text: string): string[] {
  const [, command = ''] = /^ExecStart=(.*)$/m.exec(text) ?? [];
  const [node = '', entry = ''] = command.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? [];
  return [node, entry.replaceAll('$$', '$')].map((word) =>
    word.replace(/^"|"$/g, '').replace(/\\(.)/g, '$1').replaceAll('%%', '%'),
  );
}

/** The first two words of the script's command, which `shellArgument` has quoted. */
function programOfScript(text: string): string[] {
  const [, command = ''] = /^back_up\(\) \{ (.*)$/m.exec(text) ?? [];
  const words = command.match(/(?:'[^']*'|\\'|[^\s'])+/g) ?? [];
  return words.slice(0, 2).map((word) => word.replace(/'([^']*)'|\\(')/g, '$1$2'));
}

function lostIn(file: string, programOf: (text: string) => string[], remedy: string) {
  const words = programOf(orNull(() => readFileSync(file, 'utf8')) ?? '');
  const program = words.find((word) => word.startsWith('/') && isGone(word));
  return program === undefined ? [] : [{ file, program, remedy }];
}

export function lostPrograms(env: Io['env'], etc = '/etc'): LostProgram[] {
  const units = join(etc, 'systemd/system');
  const names = orNull(() => readdirSync(units)) ?? [];
  const ofUnits = names
    .filter((name) => /^bellwether-.+\.service$/.test(name))
    .flatMap((name) => {
      const remedy = `repeat agent --service with its flags, then: systemctl restart ${name}`;
      return lostIn(join(units, name), programOfUnit, remedy);
    });
  const ofBackups = [etc, join(homeFolder(env) ?? '/', '.config/bellwether')].flatMap((folder) =>
    lostIn(join(folder, backupScript), programOfScript, 'repeat backup schedule with its flags'),
  );
  return [...ofUnits, ...ofBackups];
}
