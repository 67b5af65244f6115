// Connections to an S3 port. Requests are signed, but their payload is not.
import { Pool } from 'undici';
import { signS3 } from '../../test/e2e/s3-requests.ts';

const unsigned = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };

export function createS3Pool(target) {
  const pool = new Pool(target.url);

  async function attempt(request, body) {
    const [method, path] = request.split(' ');
    const { headers } = signS3(target, request, unsigned);
    const answer = await pool.request({ method, path, headers, body });
    const bytes = Buffer.from(await answer.body.arrayBuffer());
    return {
      ok: answer.statusCode < 300,
      headers: answer.headers,
      bytes,
      get text() {
        return bytes.toString();
      },
    };
  }

  return {
    attempt,
    /** Throws unless the request succeeds. */
    async send(request, body) {
      const answer = await attempt(request, body);
      if (answer.ok) return answer;
      throw new Error(`${request}: ${answer.text}`);
    },
    end: () => pool.destroy(),
  };
}
