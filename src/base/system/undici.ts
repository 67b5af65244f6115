/** The parts of undici that are used. Importing it by name lets the bundler drop the rest. */
export { Agent, EnvHttpProxyAgent, interceptors, request } from 'undici';
