"""The calls of an application that uses ipfshttpclient. Arguments: the port and the token."""
import filecmp
import io
import sys

import ipfshttpclient
from steps import report

port, token = sys.argv[1:]
address = f"/ip4/127.0.0.1/tcp/{port}/http"
# connect() refuses every kubo after 0.7.
client = ipfshttpclient.Client(address, auth=("me", token))


def step(name, call):
    try:
        report(name, call())
    except ipfshttpclient.exceptions.Error as error:
        report(name, error=error)


def entries(added):
    return sorted((each["Name"], each["Hash"], each["Size"]) for each in added)


text = client.add_bytes(b"from ipfshttpclient")
site = client.add("site/deep", recursive=True)[-1]["Hash"]
step("version", lambda: client.apply_workarounds()["Version"][:6])
step("id", lambda: len(client.id()["Addresses"]) > 0)
step("add", lambda: entries([client.add("a")]))
step("add as version 1", lambda: entries([client.add("small.bin", cid_version=1)]))
step("add wrapped", lambda: entries(client.add("a", "b", wrap_with_directory=True)))
step("add a folder", lambda: entries(client.add("site/deep", recursive=True)))
step("add JSON", lambda: client.get_json(client.add_json({"a": [1, 2]})))
step("cat", lambda: [client.cat(text), client.cat(text, offset=5, length=4)])
step("fails: cat a folder", lambda: client.cat(site))
step("ls", lambda: [(each["Name"], each["Size"]) for each in client.ls(site)["Objects"][0]["Links"]])
step("get", lambda: [client.get(site), filecmp.cmp(f"{site}/large.bin", "site/deep/large.bin", False)])
step("refs", lambda: [each["Ref"] for each in client.unstable.refs(site)])
step("resolve", lambda: client.resolve(f"/ipfs/{site}/large.bin")["Path"])
step("block", lambda: dict(client.block.stat(client.block.put(io.BytesIO(b"a block"))["Key"])))
step("pin add", lambda: client.pin.add(text)["Pins"])
step("pin ls", lambda: client.pin.ls(text)["Keys"][text]["Type"])
step("pin rm", lambda: client.pin.rm(text)["Pins"])
step("fails: pin rm again", lambda: client.pin.rm(text))
step("repo stat", lambda: client.repo.stat()["StorageMax"] > 0)
step("swarm peers", lambda: client.swarm.peers()["Peers"] or [])
step("files.mkdir", lambda: client.files.mkdir("/ipfshttpclient"))
