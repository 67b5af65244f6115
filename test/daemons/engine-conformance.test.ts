/** The conformance suite on the engine kubo. That of ipfs-cluster is in the long suite. */
import { conformanceOnKubo } from './kubo-engines.ts';

conformanceOnKubo('kubo');
