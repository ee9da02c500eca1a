"""Stands in for kubectl: `kubectl.py FOLDER ...`. FOLDER has a JSON file a pod, which `delete` renames."""

import asyncio
import contextlib
import json
import pathlib
import sys


async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):
        while data := await reader.read(65536):
            writer.write(data)


async def forward(host: str, port: int) -> None:
    async def join(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            far = await asyncio.open_connection(host, port)
            await asyncio.gather(carry(reader, far[1]), carry(far[0], writer))
    server = await asyncio.start_server(join, "127.0.0.1", 0)
    print("Forwarding from 127.0.0.1:%d -> %d" % (server.sockets[0].getsockname()[1], port), flush=True)
    await server.serve_forever()


def main(folder: pathlib.Path, arguments: list[str]) -> None:
    pods = {path.stem: json.loads(path.read_text()) for path in sorted(folder.glob("*.json"))
            if "--namespace=shop" in arguments and "--context=test" in arguments}
    words = [word for word in arguments if not word.startswith("--")]
    if words == ["config", "current-context"]:
        print("test")
    elif words == ["get", "pods"]:
        print(json.dumps({"items": list(pods.values())}))
    elif words[:2] == ["get", "pod"]:
        if pod := pods.get(words[2]):
            print(pod["metadata"]["uid"], pod["status"]["phase"], pod["status"]["podIP"], sep=",", end="")
    elif words[:2] == ["delete", "pod"]:
        (folder / (words[2] + ".json")).rename(folder / (words[2] + ".deleted"))
    elif words[0] == "port-forward":
        asyncio.run(forward(pods[words[1].removeprefix("pod/")]["status"]["podIP"], int(words[2][1:])))
    else:
        sys.exit("unknown command: %s" % words)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), sys.argv[2:])
