/** Checks that search's native libraries load on this machine, and says what is lost otherwise. */
import { errorText } from '../../base/error.ts';
import type { Finding } from './machine.ts';

interface Library {
  readonly name: string;
  readonly load: () => Promise<unknown>;
  readonly loss: string;
  readonly remedy: string;
}

const shipped: readonly Library[] = [
  {
    name: 'onnxruntime',
    load: () => {
      process.env.ORT_DISABLE_TELEMETRY = '1';
      return import('#native/onnxruntime');
    },
    loss: 'this node cannot embed, so search finds only text',
    remedy: 'set index.embedder to an embeddings API, or use Linux with glibc or macOS on arm64',
  },
  {
    name: 'usearch',
    load: () => import('#native/usearch'),
    loss: 'every vector search scans all vectors',
    remedy: 'on Linux, use a system with glibc 2.34 or newer',
  },
];

async function findingOf({ name, load, loss, remedy }: Library): Promise<Finding> {
  try {
    await load();
    const detail = `loads on ${process.platform} ${process.arch}`;
    return { state: 'ok', what: name, detail, remedy: null };
  } catch (thrown) {
    const why = errorText(thrown).split('\n', 1).join();
    return { state: 'missing', what: name, detail: `${loss} (${why})`, remedy };
  }
}

export const checkNativeLibraries = (): Promise<Finding[]> => Promise.all(shipped.map(findingOf));
