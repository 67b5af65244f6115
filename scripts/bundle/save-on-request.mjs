// Preloaded into each thread of the agent whose run fills the code cache (code-cache.mjs). The
// thread writes its cache once the file in BELLWETHER_SAVE_REQUEST exists.
import { existsSync } from 'node:fs';
import v8 from 'node:v8';
import { threadScript } from '#base/system/code-cache.ts';

// V8 marks the cache with its current flags, and a start accepts it only with the first ones.
v8.setFlagsFromString = () => undefined;

const watch = setInterval(() => {
  if (!existsSync(process.env.BELLWETHER_SAVE_REQUEST)) return;
  clearInterval(watch);
  const script = threadScript();
  script?.save(script.shippedPath);
}, 100).unref();
