/** What a start inherits from the last one, what it says about that, and what it passes on. */
import { type DaemonsRecord, daemonsRecordFile, recordedSection } from './daemons-record.ts';
import { confiningOnly, inheritedConfinement, leavesPublicNetwork } from './kubo-confinement.ts';
import type { Config } from './schema.ts';

export interface AgentStart {
  readonly config: Config;
  /** To be written for the next start. */
  readonly record: DaemonsRecord;
  /** One sentence for each thing that is inherited. */
  readonly notices: readonly string[];
}

export interface Inheritance {
  readonly last: DaemonsRecord | null;
  readonly hasFile: boolean;
  /** The `daemons` section of the file, or else of `last`. */
  readonly section: unknown;
}

function recordNotices({ data, content }: Config, { last, hasFile }: Inheritance): string[] {
  if (hasFile || last === null) return [];
  const kept: string[] = [];
  if (last.engine !== 'embedded' && last.engine === content.engine)
    kept.push(`the engine ${last.engine}`);
  if (Object.keys(last.daemons).length > 0) kept.push('the daemons section');
  if (kept.length === 0) return [];
  return [`no --config: keeping ${kept.join(' and ')} from ${daemonsRecordFile(data)}`];
}

export function startOf(given: Config, inheritance: Inheritance): AgentStart {
  const { last, section } = inheritance;
  const kept = inheritedConfinement(given, last);
  const ipfs = { ...given.daemons.ipfs, ...kept };
  const managesKubo = ipfs.mode === 'managed';
  const notices = recordNotices(given, inheritance);
  if (kept.network !== undefined)
    notices.push('kubo is confined to this machine until daemons.ipfs.network is public');
  if (kept.privateNetwork !== undefined)
    notices.push('kubo stays in the private network until daemons.ipfs.privateNetwork is false');
  return {
    config: managesKubo ? { ...given, daemons: { ...given.daemons, ipfs } } : given,
    record: {
      engine: given.content.engine,
      daemons: recordedSection(section),
      managesKubo,
      confinement: confiningOnly({ ...last?.confinement, ...ipfs }),
      ...(leavesPublicNetwork(given, kept, last) && { wasPublic: true }),
    },
    notices,
  };
}
