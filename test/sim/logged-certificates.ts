/**
 * The oracle's view of certificates and the CA in the log: the statements in order, and the newest
 * certificate of each member.
 */
import type { LogIndex, PeerId } from '#base/brand.ts';
import type { CommandOf, CommandResult } from '#base/wire/cluster/command.ts';
import type {
  CertificateRecord,
  LoggedStatement,
} from '#cluster/catalog/members/query-identity.ts';

export interface CertificatesAt {
  readonly statements: readonly LoggedStatement[];
  readonly certificates: readonly CertificateRecord[];
}

type CertificateCommand = CommandOf<'certificate.put' | 'certificate.revoke' | 'authority.put'>;

export interface LoggedCertificates {
  /** What the catalog must answer. */
  take(index: LogIndex, command: CertificateCommand): CommandResult;
  /** Drops the certificates of former members. */
  onMembers(index: LogIndex, isMember: (peer: PeerId) => boolean): void;
  /** After entry `index` was applied. */
  at(index: LogIndex): CertificatesAt;
}

export function createLoggedCertificates(): LoggedCertificates {
  const statements: LoggedStatement[] = [];
  const certificates: CertificateRecord[] = [];

  const newestAt = (index: LogIndex): Map<PeerId, CertificateRecord> =>
    new Map(
      certificates.filter(({ atIndex }) => atIndex <= index).map((record) => [record.peer, record]),
    );

  function keep(index: LogIndex, kind: LoggedStatement['kind'], statement: string): LogIndex {
    const known = statements.find((one) => one.statement === statement);
    if (known === undefined) statements.push({ kind, statement, atIndex: index });
    return known?.atIndex ?? index;
  }

  return {
    take: (index, command) => {
      const done = (version: number): CommandResult => ({ ok: true, index, version, value: null });
      if (command.type === 'authority.put')
        return done(keep(index, command.kind, command.statement));
      if (command.type === 'certificate.revoke')
        return done(keep(index, 'revocation', command.statement ?? ''));
      const { peer, generation, certificate } = command;
      const highest = Math.max(1, ...certificates.map((record) => record.generation));
      if (generation <= highest) {
        const detail = `the newest certificate is at version ${highest}`;
        return { ok: false, index, code: 'conflict', detail, version: highest };
      }
      certificates.push({ peer, generation, certificate, atIndex: index });
      return done(generation);
    },
    onMembers: (index, isMember) => {
      for (const [peer, record] of newestAt(index))
        if (record.certificate !== '' && !isMember(peer))
          certificates.push({ ...record, certificate: '', atIndex: index });
    },
    at: (index) => ({
      statements: statements.filter(({ atIndex }) => atIndex <= index),
      certificates: [...newestAt(index).values()].filter(({ certificate }) => certificate !== ''),
    }),
  };
}
