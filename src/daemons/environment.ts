/**
 * The environment of a daemon. ipfs-cluster takes every `CLUSTER_` variable for a setting,
 * so it gets only those that the agent and the configuration give it.
 */

const withheld = (): string[] =>
  Object.keys(process.env).filter((name) => name.startsWith('CLUSTER_'));

/** What to change in the agent's own environment. `undefined` removes a variable. */
export const daemonEnvironment = (
  own: Readonly<Record<string, string>>,
): Record<string, string | undefined> => ({
  ...Object.fromEntries(withheld().map((name) => [name, undefined])),
  ...own,
});

export const withheldNotes = (): string[] =>
  withheld().map((name) => `${name} in the agent's environment is ignored; only settings count`);
