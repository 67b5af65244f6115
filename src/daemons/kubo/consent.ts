/**
 * A kubo on the public network tells strangers of every block. The agent does not reconfigure a
 * user's own kubo, so such a kubo gets content only after a line of the configuration has said so.
 */
import { consentLine } from '#base/wording/daemon-text.ts';
import type { DaemonView } from '../api.ts';
import type { DaemonOptions } from '../options.ts';

export const noConsentText =
  'kubo is on the public IPFS network, where anybody can fetch what it stores. Give it a ' +
  `swarm.key, or consent with \`${consentLine}\``;

/** With `privateNetwork: true`, a kubo is public only until its next start. */
export const lacksConsent = (
  { network, privateNetwork }: DaemonOptions,
  { finding }: Pick<DaemonView, 'finding'>,
): boolean =>
  finding?.facts.network === 'public' && network === undefined && privateNetwork === undefined;
