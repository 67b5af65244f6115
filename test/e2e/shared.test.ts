/**
 * Runs the suites in `shared/` on one cluster. A suite belongs there if it stops no node, damages
 * only its own content, and does not mind the pins and names that the others leave.
 */
import { afterAll, beforeAll, describe } from 'vitest';
import { cluster } from './shared/cluster.ts';

beforeAll(async () => {
  cluster.startAll();
  await cluster.leader();
});
afterAll(cluster.stop);

describe('adopted requests', async () => void (await import('./shared/adopted-requests.ts')));
describe("kubo's files", async () => void (await import('./shared/kubo-files.ts')));
describe('share links', async () => void (await import('./shared/share-links.ts')));
describe('proxies', async () => void (await import('./shared/proxies.ts')));
describe('frequent versions', async () => void (await import('./shared/frequent-versions.ts')));
describe('publishing', async () => void (await import('./shared/publish.ts')));
describe('strangers', async () => void (await import('./shared/stranger.ts')));
// Last, because its many pins would crowd the others' listings.
describe('fresh reads', async () => void (await import('./shared/fresh-reads.ts')));
// Its large files would fill the listings that the others read.
describe('copies at the answer', async () => void (await import('./shared/answered-copies.ts')));
