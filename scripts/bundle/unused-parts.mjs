// Leaves out the parts of libraries that an agent would load and never use. It keeps the text of
// all that it has loaded in memory.

const metricClasses = ['Counter', 'Gauge', 'Histogram', 'Registry'];

/** Requests are validated by zod, and only tests inject them. */
const unusedOfFastify =
  /^(@fastify\/ajv-compiler|@fastify\/fast-json-stringify-compiler|light-my-request)$/;

export const withoutUnusedParts = {
  name: 'without-unused-parts',
  setup(b) {
    // The index also brings the default metrics, OpenTelemetry's API and Node's cluster module.
    b.onLoad({ filter: /@prometheus-io[/\\]client[/\\]index\.js$/ }, () => ({
      contents: metricClasses
        .map((name) => `export { default as ${name} } from './lib/${name.toLowerCase()}.js';`)
        .join('\n'),
    }));
    b.onResolve({ filter: unusedOfFastify }, ({ path }) => ({ path, namespace: 'left-out' }));
    // Fastify calls a compiler's module at its start, and the result only for a JSON schema.
    b.onLoad({ filter: /.*/, namespace: 'left-out' }, ({ path }) => ({
      contents: `module.exports = () => () => { throw new Error('${path} is not bundled'); };`,
    }));
  },
};
