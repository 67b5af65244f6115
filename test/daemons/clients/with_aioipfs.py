"""The calls of an application that uses aioipfs. Arguments: the port and the token."""
import asyncio
import filecmp
import sys

import aioipfs
from steps import report

port, token = sys.argv[1:]


def client_with(secret):
    # With its option `auth`, the calls `get` and `block.put` send no credentials.
    client = aioipfs.AsyncIPFS(host="127.0.0.1", port=int(port))
    client.session.headers["Authorization"] = f"Bearer {secret}"
    return client


async def step(name, call, shown=lambda result: result):
    try:
        result = [each async for each in call] if hasattr(call, "__aiter__") else await call
        report(name, shown(result))
    except (aioipfs.APIError, aioipfs.RPCAccessDenied) as error:
        report(name, error=error)


def entries(added):
    return sorted((each["Name"], each["Hash"], each["Size"]) for each in added)


async def main():
    async with client_with(token) as client, client_with("wrong") as stranger:
        text = (await client.add_bytes(b"from aioipfs"))["Hash"]
        site = [each async for each in client.add("site/deep", recursive=True)][-1]["Hash"]
        wrapped = [each async for each in client.add("c", wrap_with_directory=True)][-1]["Hash"]
        large = f"{site}/large.bin"
        await step("version", client.version(), lambda it: it["Version"][:6])
        await step("the version in id", client.agent_version_post011())
        await step("add", client.add("a", "b", wrap_with_directory=True), entries)
        await step("add as version 1", client.add("small.bin", cid_version=1), entries)
        await step("add JSON", client.add_json({"a": 1}), lambda it: it["Hash"])
        await step("cat", client.cat(text, offset=5, length=3))
        await step("fails: cat a folder", client.cat(site))
        await step("fails: cat a missing file", client.cat(f"{site}/missing"))
        await step("ls", client.ls(site), lambda it: [one["Name"] for one in it["Objects"][0]["Links"]])
        await step("get", client.get(site, dstdir="fetched"), lambda _: filecmp.cmp(f"fetched/{large}", "site/deep/large.bin", False))
        await step("refs", client.refs.refs(wrapped))
        await step("resolve", client.core.resolve(f"/ipfs/{large}"))
        await step("dag resolve", client.dag.resolve(large))
        await step("dag stat", client.dag.stat(site, progress=False))
        await step("dag export", client.dag.car_export(text))
        await step("block stat", client.block.stat(site))
        await step("pin add", client.pin.add(text), lambda it: it[-1]["Pins"])
        await step("pin ls", client.pin.ls(text), lambda it: it["Keys"][text]["Type"])
        await step("pin rm", client.pin.rm(text), lambda it: it["Pins"])
        await step("fails: pin rm again", client.pin.rm(text))
        await step("repo stat", client.repo.stat(), lambda it: it["StorageMax"] > 0)
        await step("swarm peers", client.swarm.peers(), lambda it: it["Peers"] or [])
        await step("stats bw", client.stats.bw(), sorted)
        await step("files.mkdir", client.files.mkdir("/aioipfs"))
        await step("files.write", client.files.write("/aioipfs/a", b"written", create=True))
        await step("files.read", client.files.read("/aioipfs/a"))
        await step("differs config/show", client.config.show())
        await step("differs token", stranger.cat(text))


asyncio.run(main())
