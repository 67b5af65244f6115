"""Stores, links, shares and deletes files with boto3 and Django, given an endpoint and a key.

Prints the forms that boto3 makes in both versions, and the URL of one of Django's style sheets.
"""
import json
import sys

import boto3
import django
import urllib3
from botocore.config import Config
from django.conf import settings
from django.core.files.base import ContentFile
from django.core.files.storage import storages
from django.core.management import call_command

http = urllib3.PoolManager()
key = "dir/é +&~(1).txt"


def fetch(method, url, status=200, **more):
    answer = http.request(method, url, **more)
    assert answer.status == status, (url, answer.status, answer.data)
    return answer


def use_links(s3):
    def link(operation, **more):
        return s3.generate_presigned_url(operation, {"Bucket": "media", "Key": key, **more})

    fetch("PUT", link("put_object", ContentType="text/css", Metadata={"n": "1"}), body=b"text")
    got = fetch("GET", link("get_object", ResponseContentDisposition='inline; filename="a b"'))
    names = ["content-type", "x-amz-meta-n", "content-disposition"]
    assert [got.headers[name] for name in names] == ["text/css", "1", 'inline; filename="a b"']
    assert got.data == b"text"
    upload = s3.create_multipart_upload(Bucket="media", Key=key)["UploadId"]
    fetch("PUT", link("upload_part", UploadId=upload, PartNumber=1), body=b"part")
    fetch("DELETE", link("abort_multipart_upload", UploadId=upload), 204)
    fetch("GET", s3.generate_presigned_url("list_objects", {"Bucket": "media"}))
    fetch("DELETE", link("delete_object"), 204)
    fetch("GET", link("get_object"), 404)


def use_django():
    backend = "storages.backends.s3."
    settings.configure(
        INSTALLED_APPS=[f"django.contrib.{app}" for app in ["admin", "contenttypes", "staticfiles"]],
        STATIC_URL="/static/",
        STORAGES={
            "default": {"BACKEND": f"{backend}S3Storage", "OPTIONS": {"bucket_name": "media"}},
            "staticfiles": {
                "BACKEND": f"{backend}S3StaticStorage",
                "OPTIONS": {"bucket_name": "static"},
            },
        },
    )
    django.setup()
    media = storages["default"]
    name = media.save(key, ContentFile(b"saved"))
    assert fetch("GET", media.url(name)).data == b"saved"
    fetch("GET", media.url(name).split("?")[0], 403)
    media.delete(name)
    assert not media.exists(name)
    call_command("collectstatic", interactive=False, verbosity=0)
    return storages["staticfiles"].url("admin/css/base.css")


client = boto3.client("s3")
client.create_bucket(Bucket="media")
client.create_bucket(Bucket="static")
client.put_bucket_policy(Bucket="static", Policy=sys.argv[1])
use_links(client)
sheet = use_django()
status = {"success_action_status": "201"}
forms = [
    s3.generate_presigned_post("media", "forms/${filename}", dict(status), [status])
    for s3 in [client, boto3.client("s3", config=Config(signature_version="s3v4"))]
]
print(json.dumps({"forms": forms, "sheet": sheet}))
