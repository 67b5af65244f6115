/**
 * Tells the content engine whether and where this machine's kubo answers. It follows the daemon's
 * state and not single probes, so that one slow answer does not make every copy unavailable.
 */
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { KuboLink } from '#content/stores/kubo/kubo-link.ts';
import { type Daemon, type DaemonView, presentFailureOf, stuck } from '#daemons/api.ts';
import type { Endpoint } from '#daemons/daemon-client.ts';
import { withClient } from '#daemons/daemon-client.ts';
import { lacksConsent, noConsentText } from '#daemons/kubo/consent.ts';
import { type Claim, claimKubo } from '#daemons/kubo/kubo-claim.ts';
import type { DaemonOptions } from '#daemons/options.ts';

const roundMs: Ms = 250;
const claimEveryMs: Ms = 5000;
const claimMsMax: Ms = 10_000;

/** Older ones do not tell the name of a single pin, so ours could not be told from a user's. */
const minorVersionMin = 38;

export const kuboStarting: KuboLink = { state: 'starting', why: 'kubo is starting' };

export interface KuboWatchDeps {
  readonly daemon: Pick<Daemon, 'view' | 'endpoint'>;
  readonly options?: DaemonOptions | undefined;
  readonly servicePid?: () => number | null;
  /** null if this node stores nothing in kubo. */
  readonly claim: Claim | null;
  readonly onChange: (link: KuboLink) => void;
  /** kubo takes pins again, after it was down or could not write. */
  readonly onBack?: () => void;
  readonly onFailure: (error: unknown) => void;
}

/**
 * Returns why this node may not store its copies in the kubo, or null. A kubo that it has claimed
 * before goes on storing without consent, under an incident.
 */
async function refusalOf(
  endpoint: Endpoint,
  claim: Claim,
  hasConsent: boolean,
): Promise<string | null> {
  const owner = await withClient(endpoint, (client) =>
    withDeadline(claimMsMax, 'kubo', (signal) => claimKubo(client, claim, signal, hasConsent)),
  );
  if (owner === null) return noConsentText;
  if (owner === claim.node) return null;
  return `the kubo at ${endpoint.url} already stores the copies of ${owner}`;
}

function whyTooOld(version: string | null): string | null {
  const minor = /^0\.(\d+)\./.exec(version ?? '')?.[1];
  if (minor === undefined || Number(minor) >= minorVersionMin) return null;
  return `kubo ${version} is too old to store copies; upgrade it to 0.${minorVersionMin} or newer`;
}

export function createKuboWatch(deps: KuboWatchDeps) {
  let link = kuboStarting;
  let wasAway = false;
  let claimed: { readonly refusal: string | null; readonly atMs: Ms } | null = null;

  async function refusal(endpoint: Endpoint, view: DaemonView): Promise<string | null> {
    if (deps.claim === null) return null;
    if (claimed !== null && performance.now() - claimed.atMs < claimEveryMs) return claimed.refusal;
    try {
      const hasConsent = !lacksConsent(deps.options ?? {}, view);
      const found = await refusalOf(endpoint, deps.claim, hasConsent);
      claimed = { refusal: found, atMs: performance.now() };
    } catch (thrown) {
      if (claimed === null) return `kubo can't be used: ${errorText(thrown)}`.slice(0, 500);
      claimed = { ...claimed, atMs: performance.now() };
    }
    return claimed.refusal;
  }

  function linkWithoutKubo(view: DaemonView): KuboLink {
    if (view.plannedRestart) return { state: 'restarting', why: 'kubo is being restarted' };
    const { state, checkError } = view;
    const failure = presentFailureOf(view);
    if (link.state === 'starting' && failure === null && state !== 'stopped') return link;
    const detail = checkError ?? failure?.detail;
    const why = `kubo is ${state}${detail === undefined ? '' : `: ${detail.slice(0, 400)}`}`;
    return { state: 'down', why };
  }

  async function currentLink(view: DaemonView): Promise<KuboLink> {
    const { state, finding, folder } = view;
    const endpoint = deps.daemon.endpoint();
    if (state !== 'running' || endpoint === null) {
      claimed = null;
      return linkWithoutKubo(view);
    }
    const denied = finding?.problems.find(({ code }) => code === 'unauthorized');
    if (denied !== undefined)
      return { state: 'down', why: `kubo can't be used: ${denied.text}`.slice(0, 500) };
    const tooOld = deps.claim === null ? null : whyTooOld(finding?.version ?? null);
    if (tooOld !== null) return { state: 'down', why: tooOld };
    // A node that has not applied its own admission may not know the member that has the kubo.
    if (claimed === null && deps.claim?.isMember(deps.claim.node) === false) return link;
    const why = await refusal(endpoint, view);
    if (why !== null) return { state: 'down', why };
    const { peer_count: peers, agents_repo: ownsRepo } = finding?.facts ?? {};
    const repo = { ownsRepo: ownsRepo === true, ...(folder !== null && { folder }) };
    const servicePid = deps.servicePid?.() ?? null;
    const service = servicePid === null ? {} : { servicePid };
    return { state: 'up', endpoint, hasPeers: Number(peers) > 0, ...repo, ...service };
  }

  const rounds = createReconcileLoop({
    name: 'watch-kubo',
    periodMs: roundMs,
    run: async () => {
      const view = deps.daemon.view();
      const next = await currentLink(view);
      if (JSON.stringify(next) !== JSON.stringify(link)) deps.onChange(next);
      link = next;
      if (link.state === 'starting') return;
      const isUnwritable = view.finding?.problems.some(
        ({ code }) => code === stuck || code === 'unwritable',
      );
      const isAway = link.state !== 'up' || isUnwritable === true;
      if (wasAway && !isAway) deps.onBack?.();
      wasAway = isAway;
    },
    onFailure: deps.onFailure,
  });

  return { start: rounds.start, stop: rounds.stop, link: (): KuboLink => link };
}
