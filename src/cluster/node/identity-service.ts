/**
 * Keeps a running node's identity current. It applies revocations, role changes and network keys
 * from the catalog, renews the node's own certificate and, on a master, enrols new nodes.
 */

import type { PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { sharedTokenRows } from '#base/wire/trust/shared-token.ts';
import type { Config } from '../config/config.ts';
import { setupOf } from '../config/setup.ts';
import { whyGone } from '../consensus/departures.ts';
import type { Stores } from '../datadir/stores.ts';
import type { PeerService } from '../membership/peer-service.ts';
import type { Replica } from '../replica/replica.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import type { IdentityApi } from '../trust/api.ts';
import { createEnrolment } from '../trust/ca/enrolment.ts';
import { type CaKeyHolders, type CaKeyStore, createCaKeyStore } from '../trust/ca/key-store.ts';
import { createRenewal, type Renewal } from '../trust/ca/renewal.ts';
import type { IssuedCertificates } from '../trust/ca/roles.ts';
import { createTokenCheck } from '../trust/ca/token-check.ts';
import { vaultRow } from '../trust/ca/vault.ts';
import { createCatalogSync } from '../trust/catalog-sync.ts';
import type { ClockWatch } from '../trust/clock-watch.ts';
import { type PublicAuthority, writeAuthority, writeCertificate } from '../trust/credentials.ts';
import type { RefusalLog } from '../trust/refusal-log.ts';
import { kidOf } from '../trust/signatures.ts';
import type { TrustAnchors } from '../trust/trust-anchors.ts';
import type { CertifiedIdentity } from './node-identity.ts';

const readTimeoutMs = 10_000;
const transferTimeoutMs = 2000;
/** The stagger between members that ask a new CA for a certificate. */
const renewalSpreadMs = 20;

export interface IdentityServiceDeps extends CertifiedIdentity {
  readonly config: Config;
  readonly dir: string;
  readonly clock: Clock;
  readonly clocks: ClockWatch;
  readonly metrics: AgentMetrics;
  readonly peers: PeerService;
  readonly refusalLog: RefusalLog;
  /** The epoch of the log that is applied here. */
  readonly epoch: () => string;
  readonly stores: Stores;
  readonly event: EmitEvent;
  /** This node has a new certificate with another role or zone. */
  readonly onCertified: (certificate: Certificate) => void;
  /** This node has a new certificate with the same rights. */
  readonly onRenewed: () => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface IdentityService {
  /** Loads the catalog's certificates into the verifier, and adopts a newer one for this node. */
  sync(): Promise<void>;
  /** Schedules a sync, because entries were applied. */
  onApplied(): void;
  readonly custody: CaKeyHolders & Pick<CaKeyStore, 'secret'>;
  /** Starts enrolment and renewal. The log must be writable by now. */
  start(replica: Replica): IdentityApi;
  stop(): Promise<void>;
}

interface CredentialWriterDeps {
  readonly dir: string;
  readonly authorities: Pick<TrustAnchors, 'credentials'>;
  /** What the folder holds so far. */
  readonly authority: PublicAuthority;
  /** The accepted CA keys have changed, and are now durable without the log. */
  readonly onAuthority: () => void;
}

interface CredentialWriter {
  /** Writes the current CA keys and chain. */
  authority(): Promise<void>;
  certificate(text: string): Promise<void>;
}

/**
 * Persists the credentials as they change while the node runs. The CA chain reaches the disk before
 * a certificate that depends on it. So the node can restart even if it stops right afterwards, or
 * long before its log contains that chain.
 */
function createCredentialWriter(deps: CredentialWriterDeps): CredentialWriter {
  let written = deps.authority;

  async function keepAuthority(): Promise<void> {
    const next = deps.authorities.credentials();
    if (JSON.stringify(next) === JSON.stringify(written)) return;
    await writeAuthority(deps.dir, next);
    const isOther = next.trusted.join() !== written.trusted.join();
    written = next;
    if (isOther) deps.onAuthority();
  }

  /** The catalog sync and a renewal write the same files. */
  const exclusive = createMutex();

  return {
    authority: () => exclusive(keepAuthority),
    certificate: (text) =>
      exclusive(async () => {
        await keepAuthority();
        await writeCertificate(deps.dir, text);
      }),
  };
}

export function createIdentityService(deps: IdentityServiceDeps): IdentityService {
  const { trust, credentials, mesh, directory, stores, clock, event, onFailure } = deps;
  let renewal: Renewal | null = null;
  const kept = createCredentialWriter({
    dir: deps.dir,
    authorities: trust.authorities,
    authority: credentials.authority,
    onAuthority: () => event('authority-changed', { authority: kidOf(trust.authorities.signer()) }),
  });

  const linked = () => mesh.links().flatMap((link) => (link.connected ? link.peerId : []));
  /** The other masters, linked ones first. The rest are dialled on demand. */
  function masters(): PeerId[] {
    const near = new Set(linked());
    const all = directory
      .configuration()
      .members.filter(({ role, peerId }) => role === 'master' && peerId !== mesh.peerId)
      .map(({ peerId }) => peerId);
    return [...all.filter((peer) => near.has(peer)), ...all.filter((peer) => !near.has(peer))];
  }
  /**
   * The masters that may renew this node's certificate. Its log may list only masters that were
   * replaced while it was away, and it gets no further entries without a certificate. So any linked
   * peer that presents a master's certificate counts too.
   */
  function certifiers(): PeerId[] {
    const shown = linked().filter((peer) => trust.judge(peer).certificate?.role === 'master');
    return [...new Set([...shown, ...masters()])];
  }
  deps.networkKeys.onReport(() => {
    const { accepts, sends } = deps.networkKeys.report();
    event('network-keys-changed', { accepts, sends });
  });
  const { secret, next } = credentials;
  const keyStore = createCaKeyStore({
    ...deps,
    secret,
    next,
    masters,
  });

  async function issued(): Promise<IssuedCertificates> {
    const { value } = await stores.catalog.query('certificates.list', {});
    return value;
  }

  const catalogSync = createCatalogSync({
    appliedIndex: () => stores.catalog.appliedIndex(),
    controlIndex: () => stores.catalog.controlIndex(),
    sync,
    onFailure: (error) => onFailure('certificates could not be read', error),
  });

  async function sync(): Promise<void> {
    const { value } = await stores.catalog.query('revocations.list', {});
    const { value: signed } = await stores.catalog.query('statements.list', {});
    await trust.follow(signed.statements, value.revocations);
    // Persist the CA keys, so that a restart begins with them even without its catalog.
    await kept.authority();
    await trust.setIssued((await issued()).certificates);
    await adopt();
    await followKeys();
  }

  /** Ignores keys that a backup brought from another cluster. No keys means no rotation yet. */
  async function followKeys(): Promise<void> {
    const { keys } = (await stores.catalog.query('network-keys.list', {})).value;
    const own = keys.filter(({ cluster }) => cluster === trust.clusterId);
    await deps.networkKeys.adopt(own, deps.epoch());
  }

  /** Staggers renewals by the node's position in the member list. */
  function renewSoon(): void {
    const { members } = directory.configuration();
    const position = members.findIndex(({ peerId }) => peerId === mesh.peerId);
    renewal?.trigger(Math.max(0, position) * renewalSpreadMs);
  }

  /** Adopts a newer certificate that the CA issued for this node. */
  async function adopt(): Promise<void> {
    const next = trust.issued(mesh.peerId);
    const own = trust.own();
    if (next === null || !trust.isNewer(next, own)) return;
    // After a crash here, the new certificate is in the folder or is found in the catalog again.
    await kept.certificate(next.text);
    await trust.setOwn(next.text);
    event('role-changed', { from: own.member.role, to: next.member.role });
    deps.onCertified(next.member);
    renewal?.trigger();
    announceCertificate();
  }

  /** Sends the new certificate to all linked peers at once. */
  function announceCertificate(): void {
    const { name, role } = trust.own().member;
    event('own-certificate-renewed', { name, role });
    for (const { peerId, connected } of mesh.links())
      if (connected)
        deps.membership
          .greet(peerId)
          .catch((error: unknown) => onFailure('a peer did not accept the hello', error));
  }

  function startRenewal(): void {
    renewal = createRenewal({
      ...deps,
      keyStore,
      masters: certifiers,
      write: kept.certificate,
      onRenewed: () => {
        announceCertificate();
        deps.onRenewed();
      },
    });
    renewal.start();
    trust.authorities.onChanged(renewSoon);
    deps.clocks.onMisdated(renewSoon);
  }

  return {
    sync: catalogSync.now,
    onApplied: catalogSync.trigger,
    custody: keyStore,
    start: (replica) => {
      startRenewal();
      catalogSync.start();
      return createEnrolment({
        ...deps,
        keyStore,
        workersMayLead: deps.config.workersMayLead,
        setup: setupOf(deps.config),
        addresses: () => mesh.addresses(),
        leader: () => deps.leadership.view().leader,
        propose: (command, timeoutMs) =>
          replica.proposer.propose(command, { idempotency: null, timeoutMs }),
        reconfigure: (change, timeoutMs) => replica.reconfigure(change, timeoutMs),
        transferLeadership: () => replica.transfer(null, transferTimeoutMs),
        readVault: async () => (await stores.catalog.query('index.get', vaultRow)).value,
        tokenCheck: createTokenCheck({
          clock,
          refusalLog: deps.refusalLog,
          refusal: async (question) => {
            const gone = whyGone(directory.configuration(), question.peer);
            if (gone !== null)
              return { code: 'forbidden', detail: `${gone}, with another data folder` };
            const { value } = await stores.catalog.query('tokens.refusal', question);
            return value.refusal;
          },
          catchUp: async () => void (await replica.read(readTimeoutMs)),
          addressOf: (peer) =>
            mesh.links().find(({ peerId }) => peerId === peer)?.remoteAddress ?? null,
        }),
        issued: async () => {
          await replica.read(readTimeoutMs);
          return issued();
        },
        catchUp: async () => {
          await replica.read(readTimeoutMs);
          await catalogSync.now();
        },
        ask: (peer, name, body, timeoutMs) => mesh.request(peer, name, body, { timeoutMs }),
        linked,
        sharedToken: async (id) =>
          sharedTokenRows.read(
            (await stores.catalog.query('index.get', sharedTokenRows.at(id))).value,
          ),
        tokens: async () => {
          const { value } = await stores.catalog.query('tokens.list', {});
          return value.tokens;
        },
      });
    },
    stop: async () => {
      catalogSync.stop();
      await renewal?.stop();
    },
  };
}
