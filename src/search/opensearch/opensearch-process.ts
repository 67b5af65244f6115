/** The entry point of the process that writes to OpenSearch and makes hits of its answers. */
import { parentInput, serveParent } from '#base/system/child-server.ts';
import { createOpenSearchClient } from './client.ts';
import { createEngine } from './engine.ts';
import type { IndexSettings } from './index-api.ts';
import { createPackRelay } from './pack-relay.ts';

const settings = parentInput<IndexSettings>();
const relay = createPackRelay();
serveParent({
  ...createEngine(createOpenSearchClient(settings), settings, relay.read),
  ...relay.functions,
});
