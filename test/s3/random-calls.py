"""Makes a seeded sequence of boto3 calls, and prints each with its result as one line of JSON.

Usage: random-calls.py SEED COUNT. The environment names the endpoint and the key. The calls stay
clear of the differences that docs/s3.md lists.
"""
import hashlib
import json
import random
import sys
import urllib.request

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

seed, count = map(int, sys.argv[1:])
rng = random.Random(seed)
s3 = boto3.client('s3', config=Config(signature_version='s3v4', s3={'addressing_style': 'path'}))
bucket = f'random-{seed}'
folders = ['', '', 'a/', 'a/a/', 'a-b/', 'b c/', '\u00fc/', 'u\u0308/']
files = ['a.txt', 'a0', 'a+b', 'x%20y', '<&>', 'z=1?', '\U0001f600', '\uff5e', '007']
etags = ['"0123456789abcdef0123456789abcdef"']
multipart = set()


def any_key():
    return rng.choice(folders) + rng.choice(files)


def any_start():
    return any_key()[:rng.randrange(4)]


def any_headers():
    headers = {'ContentType': rng.choice(['text/plain', 'application/x-own; v=1'])}
    if rng.random() < 0.5:
        headers.update(Metadata={'n': str(rng.randrange(99))}, CacheControl='max-age=5')
    return headers


def shown(answer):
    fields = ['ETag', 'ContentLength', 'ContentRange', 'ContentType', 'CacheControl']
    result = {field: answer.get(field) for field in fields}
    result['Metadata'] = {k: v for k, v in answer['Metadata'].items() if k != 'cid'}
    if 'Body' in answer:
        result['Body'] = hashlib.md5(answer['Body'].read()).hexdigest()
    return result


def put(Key):
    body = rng.randbytes(rng.choice([0, 1, 100, 5000, 70_000, 1_100_000]))
    algorithm = rng.choice(['CRC32', 'SHA1', 'SHA256'])
    answer = s3.put_object(Bucket=bucket, Key=Key, Body=body, ChecksumAlgorithm=algorithm, **any_headers())
    etags.append(answer['ETag'])
    multipart.discard(Key)
    return answer['ETag'], answer.get(f'Checksum{algorithm}')


def get(Key):
    options = rng.choice([
        {}, {}, {'Range': 'bytes=0-0'}, {'Range': 'bytes=50-'}, {'Range': 'bytes=-1'},
        {'IfMatch': rng.choice(etags)}, {'IfNoneMatch': rng.choice(etags[-3:])},
    ])
    if 'Range' in options and s3.head_object(Bucket=bucket, Key=Key)['ContentLength'] == 0:
        options = {}
    return options, shown(s3.get_object(Bucket=bucket, Key=Key, **options))


def head(Key):
    return shown(s3.head_object(Bucket=bucket, Key=Key))


def presigned(Key):
    s3.head_object(Bucket=bucket, Key=Key)
    url = s3.generate_presigned_url('get_object', {'Bucket': bucket, 'Key': Key})
    return hashlib.md5(urllib.request.urlopen(url).read()).hexdigest()


def copy(Key):
    source = any_key()
    options = {'MetadataDirective': 'REPLACE', **any_headers()} if source == Key or rng.random() < 0.5 else {}
    if source in multipart:
        return 'left out'
    answer = s3.copy_object(Bucket=bucket, Key=Key, CopySource={'Bucket': bucket, 'Key': source}, **options)
    multipart.discard(Key)
    return source, answer['CopyObjectResult']['ETag']


def delete(Key):
    return s3.delete_object(Bucket=bucket, Key=Key)['ResponseMetadata']['HTTPStatusCode']


def delete_many(Key):
    keys = sorted({Key, any_key(), any_key()})
    s3.delete_objects(Bucket=bucket, Delete={'Objects': [{'Key': key} for key in keys]})
    return keys


def listing(_):
    version = rng.choice(['list_objects', 'list_objects_v2'])
    options = {'Prefix': any_start(), 'Delimiter': rng.choice(['', '/', '/', '-', 'a'])}
    if options['Delimiter'] == '' and rng.random() < 0.5:
        options['Marker' if version == 'list_objects' else 'StartAfter'] = max(any_key(), options['Prefix'])
    size = rng.choice([2, 1000])
    pages = list(s3.get_paginator(version).paginate(Bucket=bucket, PaginationConfig={'PageSize': size}, **options))
    objects = [(one['Key'], one['Size'], one['ETag']) for page in pages for one in page.get('Contents', [])]
    prefixes = [one['Prefix'] for page in pages for one in page.get('CommonPrefixes', [])]
    return version, options, objects, list(dict.fromkeys(prefixes))


def upload(Key):
    begun = s3.create_multipart_upload(Bucket=bucket, Key=Key, **any_headers())
    place = {'Bucket': bucket, 'Key': Key, 'UploadId': begun['UploadId']}
    sizes = rng.choice([[10], [10], [5 * 2**20 + 3, 10]])
    for number, size in enumerate(sizes, 1):
        s3.upload_part(PartNumber=2 * number, Body=rng.randbytes(size), **place)
    parts = [{'PartNumber': one['PartNumber'], 'ETag': one['ETag']} for one in s3.list_parts(**place)['Parts']]
    open_keys = [one['Key'] for one in s3.list_multipart_uploads(Bucket=bucket).get('Uploads', [])]
    if rng.random() < 0.3:
        s3.abort_multipart_upload(**place)
        return parts, open_keys
    etag = s3.complete_multipart_upload(MultipartUpload={'Parts': parts}, **place)['ETag']
    multipart.add(Key)
    return parts, open_keys, etag


s3.create_bucket(Bucket=bucket)
calls = [put] * 6 + [get] * 4 + [listing] * 4 + [head, presigned, copy, copy, delete, delete_many, upload]
for _ in range(count):
    call, key = rng.choice(calls), any_key()
    try:
        result = call(key)
    except ClientError as error:
        status = error.response['ResponseMetadata']['HTTPStatusCode']
        result = status if status == 412 else (status, error.response['Error']['Code'])
    print(json.dumps([call.__name__, key, result]))
