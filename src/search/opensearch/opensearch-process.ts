/** The entry point of the process that writes to OpenSearch and makes hits of its answers. */
import { parentInput, serveParent } from '../../system/child-server.ts';
import { createClient } from './client.ts';
import { createEngine } from './engine.ts';
import type { IndexSettings } from './index-api.ts';

const settings = parentInput<IndexSettings>();
serveParent(createEngine(createClient(settings), settings));
