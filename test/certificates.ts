/** TLS certificates for tests, made by the openssl program. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

export interface Issued {
  readonly certFile: string;
  readonly keyFile: string;
}

function create(dir: string, name: string, more: readonly string[]): Issued {
  const [certFile, keyFile] = [join(dir, `${name}.crt`), join(dir, `${name}.key`)];
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const files = ['-keyout', keyFile, '-out', certFile];
  const args = ['req', '-x509', ...key, ...files, '-days', '30', '-subj', `/CN=${name}`, ...more];
  execFileSync('openssl', args, { stdio: 'pipe' });
  return { certFile, keyFile };
}

export function createCa(dir: string, name = 'ca') {
  const ca = create(dir, name, []);
  return {
    ...ca,
    /** `names` as in a subjectAltName, such as `DNS:localhost,IP:127.0.0.1`. */
    issue: (subject: string, names: string): Issued =>
      create(dir, subject, [
        ...['-CA', ca.certFile, '-CAkey', ca.keyFile],
        ...['-addext', `subjectAltName=${names}`, '-addext', 'basicConstraints=CA:FALSE'],
      ]),
  };
}
