/** Copies the daemons' logs from the machines' disks, which lose data and are not kept. */
import { appendFileSync, globSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { ChaosNode } from '../cluster.ts';

const logsOf = ({ data }: ChaosNode): string[] => globSync(join(data, 'daemons/*/output.log'));

export function createDaemonLogs(dir: string) {
  const copiedBytes = new Map<string, number>();
  return {
    /** Appends what is new to the copies in `dir`. */
    keep: (node: ChaosNode): void => {
      for (const path of logsOf(node)) {
        const log = readFileSync(path);
        const copied = copiedBytes.get(path) ?? 0;
        const copy = join(dir, `${node.name}.${basename(dirname(path))}.log`);
        appendFileSync(copy, log.subarray(copied > log.length ? 0 : copied));
        copiedBytes.set(path, log.length);
      }
    },
    /** After a loss of data: what is left of the logs has been copied before. */
    rewind: (node: ChaosNode): void => {
      for (const path of copiedBytes.keys())
        if (path.startsWith(node.data))
          copiedBytes.set(path, statSync(path, { throwIfNoEntry: false })?.size ?? 0);
    },
  };
}
