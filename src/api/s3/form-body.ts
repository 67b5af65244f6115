/** Reads the fields of a POST form, and then streams its file. */
import { isUtf8 } from 'node:buffer';
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import { S3Error } from '#files/buckets/error.ts';
import { type FormPart, partsOf } from '../http/compat/multipart.ts';
import type { Fields } from './form-policy.ts';

/** The fields are read before any signature is checked. */
const limits = { fields: 100, bytes: 20 * 1024, fileName: 1024 };
const fieldsMsMax: Ms = 20_000;
/** The most that a usual form has besides its file, with the headers of its parts. */
export const framingBytesMax = 64 * 1024;

export interface FormBody {
  /** The fields before the file. Later fields are ignored, as on AWS. */
  readonly fields: Fields;
  readonly fileName: string;
  /** It fails at its end unless the whole form has arrived. */
  readonly file: AsyncIterable<Uint8Array>;
}

function refuse(thrown: unknown): never {
  if (thrown instanceof S3Error) throw thrown;
  const why = `the body is not complete multipart/form-data: ${errorText(thrown)}`;
  throw new S3Error('MalformedPOSTRequest', why);
}

const notOneFile = (): S3Error =>
  new S3Error('InvalidArgument', "a form takes exactly one field 'file', after the others");

function createFieldReader(): (part: FormPart) => Promise<string> {
  let count = 0;
  let bytes = 0;

  function spend(more: number): void {
    bytes += more;
    if (bytes <= limits.bytes && count <= limits.fields) return;
    throw new S3Error(
      'MaxPostPreDataLengthExceeded',
      `besides 'file', a form has at most ${limits.fields} fields with ${limits.bytes} bytes`,
    );
  }

  return async ({ field, content }) => {
    count += 1;
    spend(field.length);
    const pieces: Buffer[] = [];
    for await (const piece of content) {
      spend(piece.length);
      pieces.push(piece);
    }
    const value = Buffer.concat(pieces);
    if (isUtf8(value)) return value.toString();
    throw new S3Error('InvalidArgument', `the field ${field.slice(0, 80)} is not UTF-8`);
  };
}

export async function withFormBody<T>(
  body: AsyncIterable<Uint8Array>,
  contentType: string,
  use: (form: FormBody) => Promise<T>,
): Promise<T> {
  const parts = partsOf(body, contentType);
  const readField = createFieldReader();

  async function* fileOf({ content }: FormPart): AsyncGenerator<Uint8Array> {
    try {
      yield* content;
      for await (const part of parts) {
        if (part.field.toLowerCase() === 'file') throw notOneFile();
        await readField(part);
      }
    } catch (thrown) {
      refuse(thrown);
    }
  }

  async function readFields(): Promise<FormBody> {
    const fields = new Map<string, string>();
    for (;;) {
      const { done, value: part } = await parts.next();
      if (done) throw notOneFile();
      const name = part.field.toLowerCase();
      if (part.name.length > limits.fileName)
        throw new S3Error(
          'KeyTooLongError',
          `a file's name has over ${limits.fileName} characters`,
        );
      if (name === 'file')
        return { fields, fileName: part.name.split(/[\\/]/).at(-1) ?? '', file: fileOf(part) };
      const value = await readField(part);
      if ((fields.get(name) ?? value) !== value)
        throw new S3Error('InvalidArgument', `the field ${name.slice(0, 80)} has two values`);
      fields.set(name, value);
    }
  }

  try {
    if (!/^multipart\/form-data/i.test(contentType)) refuse(`its type is '${contentType}'`);
    return await use(await within(fieldsMsMax, 'reading the fields', readFields()).catch(refuse));
  } finally {
    // Not awaited: it may be waiting for a client that has stalled.
    parts.return(undefined).catch(() => undefined);
  }
}
