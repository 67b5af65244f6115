/** The tags of objects. They are passed and stored as a URL's query, sorted by their keys. */

import type { XmlElement } from '#base/wire/encoding/xml.ts';
import { type StoredHeaders, tagsHeader } from '#base/wire/files/object-info.ts';
import type { StoredObject } from '#content/ipld/objects/stored-object.ts';
import { S3Error } from '#files/buckets/error.ts';
import { type Call, dateOf, type Handler, noContent, xmlAnswer } from './call.ts';
import { isFailedCondition } from './conditions.ts';
import { checkVersionId, existingObject, storedHeadersIn } from './object-reads.ts';
import type { S3Request } from './request.ts';
import { malformedXml, readXml, smallXmlOf, textOf } from './xml-reader.ts';

const tagsMax = 10;
/** In units of UTF-16, as AWS counts. */
const keyLengthMax = 128;
const valueLengthMax = 256;
const tagText = /^[\p{L}\p{N}\p{Z}+\-=._:/@]*$/u;
const xmlBytesMax = 64 * 1024;
const triesMax = 8;

type Tag = [key: string, value: string];

function checkTag([key, value]: Tag): void {
  const refusal = (why: string): S3Error =>
    new S3Error('InvalidTag', `the tag '${key.slice(0, 40)}' is not valid: ${why}`);
  if (key === '' || key.length > keyLengthMax)
    throw refusal(`a key has 1 to ${keyLengthMax} characters`);
  if (value.length > valueLengthMax)
    throw refusal(`a value has at most ${valueLengthMax} characters`);
  if (key.startsWith('aws:')) throw refusal("a key can't begin with aws:");
  if (!tagText.test(key + value))
    throw refusal('it takes letters, digits, spaces and + - = . _ : / @');
}

/** AWS has one code for a repeated key in a header, and another in XML. */
function checkedTags(tags: Tag[], ifRepeated: 'InvalidArgument' | 'InvalidTag'): string {
  if (tags.length > tagsMax)
    throw new S3Error('BadRequest', `an object has at most ${tagsMax} tags`);
  if (new Map(tags).size < tags.length) throw new S3Error(ifRepeated, 'two tags have the same key');
  for (const tag of tags) checkTag(tag);
  const query = new URLSearchParams(tags);
  query.sort();
  return `${query}`;
}

export function tagsIn({ headers }: S3Request): string {
  const header = headers.get(tagsHeader);
  if (!header) return '';
  const tags = [...new URLSearchParams(Buffer.from(header, 'latin1').toString())];
  return checkedTags(tags, 'InvalidArgument');
}

function tagsInXml(root: XmlElement | null): string {
  const [set, further] = root?.children ?? [];
  if (set?.name !== 'TagSet' || further !== undefined)
    throw malformedXml('Tagging takes one TagSet');
  const tags = set.children.map((tag): Tag => {
    const key = textOf(tag, 'Key');
    const value = textOf(tag, 'Value');
    if (tag.name === 'Tag' && key !== undefined && value !== undefined) return [key, value];
    throw malformedXml('a TagSet takes Tags, each with a Key and a Value');
  });
  return checkedTags(tags, 'InvalidTag');
}

/** The value of `x-amz-tagging` for the field `tagging` of a form. */
export function tagsHeaderOfXml(xml: Uint8Array): string {
  if (xml.length <= xmlBytesMax) return tagsInXml(smallXmlOf(xml, 'Tagging'));
  throw new S3Error(
    'MaxMessageLengthExceeded',
    `the XML of Tagging has at most ${xmlBytesMax} bytes`,
  );
}

export const tagsOf = ({ info }: StoredObject): string => info?.headers[tagsHeader] ?? '';

export function withTags(headers: StoredHeaders, tags: string): StoredHeaders {
  const { [tagsHeader]: _, ...others } = headers;
  return tags === '' ? others : { ...others, [tagsHeader]: tags };
}

async function targetOf(call: Call): Promise<StoredObject> {
  checkVersionId(call.query.get('versionId'));
  return (await existingObject(call, { bucket: call.bucket, key: call.key })).object;
}

/** Writes the object's node again, unless another write has come since it was read. */
function writeTags(call: Call, object: StoredObject, tags: string): Promise<unknown> {
  const { buckets, caller, bucket, key, signal } = call;
  const { type, bytes, etag, info } = object;
  if (type === 'symlink')
    throw new S3Error('InvalidRequest', `${key} is a symbolic link, which takes no tags`);
  const headers = withTags(info?.headers ?? storedHeadersIn(object), tags);
  const put = {
    bucket,
    key,
    conditions: { unchanged: object },
    keptAtMs: dateOf(object).getTime(),
  };
  if (type === 'folder') return buckets.putFolder(caller, { ...put, headers });
  const content = { source: object.content, isOwn: true };
  const describe = () => ({ ...info, etag, headers });
  return buckets.putObject(caller, { ...put, content, bytes, describe, signal });
}

async function setTags(call: Call, tags: string): Promise<void> {
  for (let count = 0; count < triesMax; count++) {
    const object = await targetOf(call);
    try {
      if (tagsOf(object) !== tags) await writeTags(call, object, tags);
      return;
    } catch (thrown) {
      if (!isFailedCondition(thrown)) throw thrown;
    }
  }
  throw new S3Error('SlowDown', `${call.key} keeps changing; try again`);
}

export const getObjectTagging: Handler = async (call) => {
  const tags = [...new URLSearchParams(tagsOf(await targetOf(call)))];
  return xmlAnswer('Tagging', { TagSet: { Tag: tags.map(([Key, Value]) => ({ Key, Value })) } });
};

export const putObjectTagging: Handler = async (call) => {
  await setTags(call, tagsInXml(await readXml(call.payload, 'Tagging', xmlBytesMax)));
  return {};
};

export const deleteObjectTagging: Handler = async (call) => {
  await setTags(call, '');
  return noContent;
};
