/**
 * Keeps an edit from putting what looks secret into a public name. The content is examined while it
 * passes, so that an edit of a private name needs no further read.
 */
import type { AddEntry } from '#content/api.ts';
import { localRead } from '../pins/api.ts';
import { pathIn, resolveTarget } from '../pins/references.ts';
import { type Allowed, guardStored, refuseSecrets } from '../publish/secret-guard.ts';
import { type Examined, suspectsAmong, watchHead } from '../publish/secrets.ts';
import type { NameDeps } from './api.ts';
import type { EditContent } from './edit-content.ts';

export interface SecretWatch {
  /** Throws what is known to be refused. The result throws the rest while it is read. */
  watch(path: string, content: EditContent): Promise<EditContent>;
  /** Whether something looks secret, so that the name must still be private at the edit's turn. */
  hasSuspects(): boolean;
}

export function createSecretWatch(
  deps: NameDeps,
  readIsPublic: () => Promise<boolean>,
  allowed: Allowed = [],
): SecretWatch {
  let known: Promise<boolean> | undefined;
  let hasSuspects = false;
  function isPublic(): Promise<boolean> {
    known ??= readIsPublic();
    return known;
  }

  async function judge(entry: Examined): Promise<void> {
    if (suspectsAmong([entry], allowed).length === 0) return;
    hasSuspects = true;
    if (await isPublic()) refuseSecrets([entry], allowed);
  }

  async function* watched(path: string, file: AsyncIterable<Uint8Array>) {
    const { bytes, secret } = watchHead(file);
    yield* bytes;
    await judge({ path, type: 'file', secret: secret() });
  }

  /** The entries have one top-level entry, which takes the place of `top`. */
  async function* watchedEntries(top: string, entries: AsyncIterable<AddEntry>) {
    const readsContent = await isPublic();
    for await (const entry of entries) {
      const path = [top, ...entry.path.split('/').slice(1)].filter(Boolean).join('/');
      const { content, link } = entry;
      await judge({ path, type: content === null && !link ? 'directory' : 'file' });
      yield content && readsContent ? { ...entry, content: watched(path, content) } : entry;
    }
  }

  return {
    hasSuspects: () => hasSuspects,
    watch: async (path, content) => {
      if ('entries' in content) return { entries: watchedEntries(path, content.entries) };
      if ('file' in content) {
        await judge({ path, type: 'file' });
        return { file: watched(path, content.file) };
      }
      if ('source' in content && !content.isOwn && (await isPublic())) {
        const { cid } = await resolveTarget(deps, content.source, localRead);
        for (const known of [pathIn(content.source), path])
          await guardStored(deps, { cid, path: known }, allowed);
      }
      return content;
    },
  };
}
