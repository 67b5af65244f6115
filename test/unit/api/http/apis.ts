/** Every way to pin or unpin, each as a function from one kind of request to its own HTTP call. */
import { CID } from 'multiformats/cid';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';

/** A file of one block, under both spellings of its CID. */
export const file = {
  text: 'hello world',
  v0: 'Qmf412jQZiuVUtdgnB36FXFX7xg5V6KEbSJ4dpQuhkLyfD',
  cid: 'bafybeihykld7uyxzogax6vgyvag42y7464eywpf55gxi5qpoisibh3c5wa',
  block: Buffer.from('0a110802120b68656c6c6f20776f726c64180b', 'hex'),
};

export interface Request {
  /** How the file is named. An API that uploads it can say only `v0`. */
  readonly as: string;
  readonly fields: PinFields;
}

export interface Call {
  readonly port: 'api' | 'cluster' | 'kubo';
  readonly method: 'PUT' | 'POST' | 'DELETE';
  readonly url: string;
  readonly body?: object | Buffer;
  readonly type?: string;
}

export interface Api {
  /** The fields that it can express. */
  readonly takes: readonly (keyof PinFields)[];
  readonly uploads?: true;
  /** It holds an existing pin as it is, and writes none of its fields. */
  readonly holds?: true;
  call(request: Request): Call;
}

function queryOf(pairs: Record<string, unknown>): string {
  const given = Object.entries(pairs).filter(([, value]) => value !== undefined);
  return `${new URLSearchParams(given.map(([key, value]): [string, string] => [key, `${value}`]))}`;
}

/** ipfs-cluster names nodes by their peer ids, and has no tags. */
function clusterQueryOf({ name, min, max, on, labels = {}, expiresAt }: PinFields): string {
  const metadata = Object.entries(labels).map(([key, value]) => [`meta-${key}`, value]);
  return queryOf({
    name,
    'replication-min': min,
    'replication-max': max,
    'user-allocations': on?.map((node) => `peer-${node}`),
    'expire-at': expiresAt,
    ...Object.fromEntries(metadata),
  });
}

const multipart = {
  type: 'multipart/form-data; boundary=b',
  body: Buffer.from(
    `--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n${file.text}\r\n--b--\r\n`,
  ),
};
const root = CID.parse(file.v0);
const car = {
  type: 'application/vnd.ipld.car',
  body: Buffer.concat([carHeader([root]), sectionHead(root.bytes, file.block.length), file.block]),
};

const ours: Api['takes'] = ['name', 'min', 'max', 'on', 'everywhere', 'labels', 'expiresAt'];
const clusters: Api['takes'] = ['name', 'min', 'max', 'on', 'labels', 'expiresAt'];
const api = (method: Call['method'], url: string, more: Partial<Call> = {}): Call => {
  return { port: 'api', method, url, ...more };
};

export const pinApis: Record<string, Api> = {
  'PUT /v1/pins': {
    takes: ours,
    call: ({ as, fields }) => api('PUT', `/v1/pins/${as}`, { body: fields }),
  },
  'POST /v1/pins': {
    takes: ours,
    call: ({ as, fields }) => api('POST', '/v1/pins', { body: { cid: as, ...fields } }),
  },
  'a batch': {
    takes: ours,
    call: ({ as, fields }) =>
      api('POST', '/v1/pins/batch', { body: { pin: [{ cid: as, ...fields }] } }),
  },
  'POST /v1/content': {
    takes: ['name', 'min', 'max', 'on', 'everywhere'],
    uploads: true,
    call: ({ fields }) => api('POST', `/v1/content?${queryOf({ name: '', ...fields })}`, car),
  },
  "ipfs-cluster's pin": {
    takes: clusters,
    call: ({ as, fields }) => {
      return { port: 'cluster', method: 'POST', url: `/pins/${as}?${clusterQueryOf(fields)}` };
    },
  },
  "ipfs-cluster's add": {
    takes: clusters,
    uploads: true,
    call: ({ fields }) => {
      const url = `/add?${clusterQueryOf(fields)}`;
      return { port: 'cluster', method: 'POST', url, ...multipart };
    },
  },
  "kubo's pin add": {
    takes: ['name'],
    call: ({ as, fields: { name } }) => {
      return { port: 'kubo', method: 'POST', url: `/api/v0/pin/add?${queryOf({ arg: as, name })}` };
    },
  },
  "kubo's add": {
    takes: ['name'],
    uploads: true,
    call: ({ fields: { name } }) => {
      const url = `/api/v0/add?${queryOf({ 'pin-name': name })}`;
      return { port: 'kubo', method: 'POST', url, ...multipart };
    },
  },
  'the Pinning API': {
    takes: ['name'],
    holds: true,
    call: ({ as, fields }) => api('POST', '/pinning/pins', { body: { cid: as, ...fields } }),
  },
  'name set': {
    takes: [],
    holds: true,
    call: ({ as }) => api('PUT', '/v1/names/site', { body: { cid: as } }),
  },
  sync: {
    takes: ['min', 'max'],
    uploads: true,
    holds: true,
    call: ({ fields }) => api('POST', `/v1/names/site/content?${queryOf(fields)}`, car),
  },
};

export const unpinApis: Record<string, (as: string) => Call> = {
  'DELETE /v1/pins': (as) => api('DELETE', `/v1/pins/${as}`),
  'a batch': (as) => api('POST', '/v1/pins/batch', { body: { unpin: [as] } }),
  "ipfs-cluster's unpin": (as) => ({ port: 'cluster', method: 'DELETE', url: `/pins/${as}` }),
  "kubo's pin rm": (as) => ({ port: 'kubo', method: 'POST', url: `/api/v0/pin/rm?arg=${as}` }),
};
