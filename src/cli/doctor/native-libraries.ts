/** Checks that search's native libraries load on this machine, and says what is lost otherwise. */

import type { Finding } from './machine.ts';
import { fine } from './machine.ts';

interface Library {
  readonly name: string;
  readonly load: () => Promise<unknown>;
  readonly loss: string;
  readonly remedy: string;
}

const fetchRemedy =
  "the agent fetches it from the npm registry when it first embeds a text, and 'index status' " +
  'says if that fails; without a registry, install the offline release file';

/** `data` is the agent's data folder. Nothing is fetched. */
export async function checkNativeLibraries(data: string): Promise<Finding[]> {
  const native = await import('#search/native/load.ts');
  const libraries: readonly Library[] = [
    {
      name: 'onnxruntime',
      load: () => native.loadPresentOnnxruntime(data),
      loss: 'this node cannot embed, so search finds only text',
      remedy:
        'install the package again if a file is wrong or missing; on Alpine or an Intel Mac, set ' +
        'index.embedder to an embeddings API',
    },
    {
      name: 'usearch',
      load: native.loadUsearch,
      loss: 'every vector search scans all vectors',
      remedy:
        'install the package again if a file is wrong or missing; Linux needs glibc 2.34 or newer',
    },
  ];

  async function findingOf({ name, load, loss, remedy }: Library): Promise<Finding> {
    try {
      await load();
      return fine(name, `loads on ${process.platform} ${process.arch}`);
    } catch (thrown) {
      return {
        state: 'missing',
        what: name,
        detail: `${loss} (${native.loadFailureText(thrown)})`,
        remedy: thrown instanceof native.NotFetched ? fetchRemedy : remedy,
      };
    }
  }
  return Promise.all(libraries.map(findingOf));
}
