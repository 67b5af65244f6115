/**
 * Locates a worker thread's file beside the module that starts it. In a bundle the name includes
 * the build id, so an agent that keeps running during an update starts workers of its own version.
 */
declare const __BELLWETHER_BUILD__: string;

/** `from`: the URL of the module that asks. */
export function workerFile(name: string, from: string): URL {
  const fromSource = from.endsWith('.ts');
  return new URL(fromSource ? `./${name}.ts` : `./${name}-${__BELLWETHER_BUILD__}.mjs`, from);
}
