// Loaded into the pinning compliance checker, so that it runs offline and on Node 26. Without the
// `util` functions it skips four checks and still reports success.
import { registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';
import util from 'node:util';

const spec = fileURLToPath(
  new URL('../fixtures/pinning/ipfs-pinning-service.yaml', import.meta.url),
);

Object.assign(util, {
  isObject: (value) => typeof value === 'object' && value !== null,
  isNumber: (value) => typeof value === 'number',
  isFunction: (value) => typeof value === 'function',
  isUndefined: (value) => value === undefined,
});

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.endsWith('pinning-service-compliance/dist/src/utils/constants.js')) return loaded;
    const line = `const specLocation = ${JSON.stringify(spec)};`;
    return {
      ...loaded,
      source: String(loaded.source).replace(/^const specLocation = .*$/m, () => line),
    };
  },
});
