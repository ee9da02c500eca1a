"""Applies every operation of skein-admin changes, format version 1, to plain Python values. mirror.py uses it.

An entry is a dictionary with the key's "type", its "value", and "expires", which is a time in milliseconds or None.
The code favors brevity over speed.
"""

import base64
import copy
import functools
import json
import math
import operator
from typing import Any, Callable, Iterator

Entry = dict[str, Any]
Data = dict[int, dict[tuple[int, bytes], Entry]]  # by slot, and then by database and name
Args = list[bytes]
StreamId = tuple[int, ...]


def decode(text: str | dict[str, str]) -> bytes:
    return text.encode() if isinstance(text, str) else base64.b64decode(text["base64"])


def slots_of(holder: dict[str, Any]) -> set[int]:
    return {slot for first, last, step in holder["slots"] for slot in range(first, last + 1, step)}


def chunks(args: Args, size: int) -> Iterator[tuple[bytes, ...]]:
    return zip(*(args[start::size] for start in range(size)))


def ranked(scores: dict[bytes, float]) -> list[bytes]:
    return sorted(scores, key=lambda member: (scores[member], member))


def edit_string(value: bytearray, op: str, args: Args) -> None:
    offset = int(args[0]) if op == "setrange" else len(value)
    value.extend(bytes(max(0, offset - len(value))))
    value[offset:offset + len(args[-1])] = args[-1]


def edit_hash(fields: dict[bytes, tuple[bytes, int | None]], op: str, args: Args) -> None:
    """Each field has a value and an expiration time."""
    if op in ("hset", "hsetkeep"):
        for field, value in chunks(args, 2):
            fields[field] = value, fields[field][1] if op == "hsetkeep" and field in fields else None
        return
    expires = int(args.pop(0)) if op == "hpexpireat" else None
    for field in fields.keys() & args:
        if op == "hdel":
            del fields[field]
        else:
            fields[field] = fields[field][0], expires


def edit_set(members: set[bytes], op: str, args: Args) -> None:
    if op == "sadd":
        members.update(args)
    else:
        members.difference_update(args)


def edit_list(items: list[bytes], op: str, args: Args) -> None:
    if op == "lpush":
        items[:0] = reversed(args)
    elif op == "rpush":
        items += args
    elif op == "lpop":
        del items[:int(args[0])]
    elif op == "rpop":
        del items[max(0, len(items) - int(args[0])):]
    elif op == "lset":
        items[int(args[0])] = args[1]
    elif op == "linsert":
        items.insert(int(args[0]), args[1])
    elif op == "ltrim":
        items[:] = items[int(args[0]):int(args[1]) + 1]
    elif op == "lrem":
        count, found = int(args[0]), [index for index, item in enumerate(items) if item == args[1]]
        for index in reversed(found[:count] if count > 0 else found[count:]):
            del items[index]


def edit_sorted_set(scores: dict[bytes, float], op: str, args: Args) -> None:
    if op == "zadd":
        scores.update((member, float(score)) for score, member in chunks(args, 2))
    else:
        for member in args if op == "zrem" else ranked(scores)[int(args[0]):int(args[1]) + 1]:
            scores.pop(member, None)


def stream_id(text: bytes) -> StreamId:
    return tuple(map(int, text.split(b"-")))


def new_stream() -> dict[str, Any]:
    return {"entries": {}, "last": (0, 0), "added": 0, "deleted": (0, 0), "groups": {},
            "producers": {}, "limits": (100, 100), "messages": 0, "duplicates": 0}


def edit_stream(stream: dict[str, Any], op: str, args: Args) -> None:
    entries, removed = stream["entries"], []
    if op == "xadd":
        stream.update(last=stream_id(args[0]), added=stream["added"] + 1)
        entries[stream["last"]] = args[1:]
    elif op == "xsetid":
        stream.update(last=stream_id(args[0]), added=int(args[2]), deleted=stream_id(args[4]))
    elif op == "xdel":
        removed = list(map(stream_id, args))
        stream["deleted"] = max(stream["deleted"], *removed)
    elif op == "xtrim":
        removed = list(entries)[:max(0, len(entries) - int(args[1]))]
    elif op == "xtrimruns":
        removed = [entry for index, count in chunks(args, 2) for entry in list(entries)[int(index):][:int(count)]]
    for entry in removed:
        del entries[entry]


def edit_group(stream: dict[str, Any], op: str, args: Args) -> None:
    """A consumer has a seen and an active time. A pending entry has a consumer, a delivery time and a count."""
    name = args.pop(0)
    group = stream["groups"].setdefault(name, {"consumers": {}, "pending": {}})
    consumers, pending = group["consumers"], group["pending"]
    if op in ("xgcreate", "xgsetid"):
        group["position"] = stream_id(args[0]), int(args[1])
    elif op == "xgdestroy":
        del stream["groups"][name]
    elif op == "xgconsumer":
        consumers[args[0]] = int(args[1]), int(args[2])
        pending.update((stream_id(entry), (args[0], int(at), int(count))) for entry, at, count in chunks(args[3:], 3))
    elif op == "xgread":
        time = int(args[1])
        group["position"] = stream_id(args[2]), int(args[3])
        consumers[args[0]] = time, time if args[4:] else consumers.get(args[0], (0, -1))[1]
        pending.update((stream_id(entry), (args[0], time, 1)) for entry in args[4:])
    elif op == "xgdelconsumer":
        del consumers[args[0]]
        group["pending"] = {entry: delivery for entry, delivery in pending.items() if delivery[0] != args[0]}
    elif op == "xgrelease":
        pending.update((stream_id(entry), (None, 0, int(count))) for entry, count in chunks(args, 2))
    else:
        for entry in map(stream_id, args) if op == "xack" else list(stream["entries"])[:int(args[0])]:
            pending.pop(entry, None)


def edit_producers(stream: dict[str, Any], op: str, args: Args) -> None:
    """Each idempotent producer maps the names of its messages to entry IDs."""
    producers, (seconds, most) = stream["producers"], stream["limits"]
    if op == "xidmpset":
        stream.update(limits=(int(args[0]), int(args[1])), messages=int(args[2]), duplicates=int(args[3]))
        if stream["limits"] != (seconds, most):
            producers.clear()
    elif op == "xidmpadd":
        messages = producers.setdefault(args[0], {})
        if args[1] not in messages and len(messages) >= most:
            del messages[ranked(messages)[0]]
        messages[args[1]] = stream_id(args[2])
        stream["messages"] += 1
    else:
        old = [(entry[0], producer, entry, name) for producer in producers
               for name, entry in producers[producer].items() if entry[0] + 1000 * seconds < int(args[0])]
        for _, producer, _, name in sorted(old)[:int(args[1])]:
            del producers[producer][name]
            if not producers[producer]:
                del producers[producer]


def edited(value: Any, letter: str, numbers: list[int], text: bytes) -> Any:
    """Returns a JSON value after one edit. Positions refer to the order of members, which dictionaries keep."""
    if not numbers:
        return json.loads(text) if letter == "s" else value + json.loads(text)
    at, is_object = numbers[0], isinstance(value, dict)
    items = list(value.items() if is_object else value)
    if (letter, len(numbers)) == ("i", 1):
        items[at:at] = json.loads(text).items() if is_object else json.loads(text)
    elif (letter, len(numbers)) == ("e", 2):
        del items[at:at + numbers[1]]
    elif is_object:
        items[at] = items[at][0], edited(items[at][1], letter, numbers[1:], text)
    else:
        items[at] = edited(items[at], letter, numbers[1:], text)
    return dict(items) if is_object else items


def edit_json(document: dict[str, Any], op: str, args: Args) -> None:
    for edit, text in chunks(args if op == "jsonedit" else [b"s", *args], 2):
        letter, *numbers = edit.decode().split("/")
        document["root"] = edited(document.get("root"), letter, list(map(int, numbers)), text)


def edit_bloom(steps: list[tuple[str, Args]], op: str, args: Args) -> None:
    """A filter is kept as the operations that build it, because only its hash function can turn items into bits."""
    steps.append((op, args))


# For each operation that edits a value: the type, a function that creates an empty value, and one that edits it.
EDITS: dict[str, tuple[str, Callable[[], Any], Any]] = {
    **dict.fromkeys(["append", "setrange"], ("string", bytearray, edit_string)),
    **dict.fromkeys(["hset", "hsetkeep", "hdel", "hpexpireat", "hpersist"], ("hash", dict, edit_hash)),
    **dict.fromkeys(["sadd", "srem"], ("set", set, edit_set)),
    **dict.fromkeys(["lpush", "rpush", "lpop", "rpop", "lset", "linsert", "lrem", "ltrim"], ("list", list, edit_list)),
    **dict.fromkeys(["zadd", "zrem", "zremrangebyrank"], ("zset", dict, edit_sorted_set)),
    **dict.fromkeys(["xadd", "xsetid", "xdel", "xtrim", "xtrimruns"], ("stream", new_stream, edit_stream)),
    **dict.fromkeys(["xgcreate", "xgsetid", "xgdestroy", "xgconsumer", "xgread", "xgdelconsumer", "xgrelease", "xack",
                     "xgackoldest"], ("stream", new_stream, edit_group)),
    **dict.fromkeys(["xidmpset", "xidmpadd", "xidmpexpire"], ("stream", new_stream, edit_producers)),
    **dict.fromkeys(["jsonset", "jsonedit"], ("json", dict, edit_json)),
    **dict.fromkeys(["bf.loadchunk", "bf.grow", "bf.madd"], ("bloom", list, edit_bloom)),
}


def combine_sets(op: str, _args: Args, sources: list[Any]) -> Any:
    combine = {"sunionstore": operator.or_, "sinterstore": operator.and_, "sdiffstore": operator.sub}[op]
    return functools.reduce(combine, map(set, sources))


def combine_sorted_sets(op: str, args: Args, sources: list[Any]) -> Any:
    sets = [source if isinstance(source, dict) else dict.fromkeys(source, 1.0) for source in sources]
    if op == "zrangestore":
        return {member: sets[0][member] for member in ranked(sets[0])[int(args[1]):int(args[2]) + 1]}
    members = combine_sets("s" + op[1:], args, sets)
    if op == "zdiffstore":
        return {member: sets[0][member] for member in members}
    options = args[1 + len(sets):]
    weights = list(map(float, options[1:1 + len(sets)])) if b"WEIGHTS" in options else [1.0] * len(sets)
    combine: Any = min if b"MIN" in options else max if b"MAX" in options else operator.add
    result: dict[bytes, float] = {}
    for scores, weight in sorted(zip(sets, weights), key=lambda pair: len(pair[0])):
        for member in members & scores.keys():
            score = weight if b"COUNT" in options else weight * scores[member]
            if member in result:
                score = combine(result[member], 0.0 if math.isnan(score) and op == "zunionstore" else score)
            result[member] = 0.0 if math.isnan(score) else score
    return result


def combine_bits(_op: str, args: Args, sources: list[Any]) -> Any:
    size = max(map(len, sources))
    first, *rest = (int.from_bytes(source, "little") for source in sources)
    everywhere, odd, others, repeated = first, first, 0, 0
    for bits in rest:
        repeated |= bits & (first | others)
        everywhere, odd, others = everywhere & bits, odd ^ bits, others | bits
    results = {b"AND": everywhere, b"OR": first | others, b"XOR": odd, b"NOT": ~first % (1 << 8 * size),
               b"DIFF": first & ~others, b"DIFF1": others & ~first, b"ANDOR": first & others, b"ONE": odd & ~repeated}
    return bytearray(results[args[0]].to_bytes(size, "little"))


def sort_elements(_op: str, args: Args, sources: list[Any]) -> Any:
    order = None if args[-1] == b"ALPHA" else lambda element: (float(element or 0), element)
    return sorted(sources[0], key=order, reverse=args[4] == b"DESC")[int(args[2]):][:int(args[3])]


def registers(value: bytes) -> Iterator[int]:
    """Decodes a HyperLogLog, which has the dense or the sparse format of Redis."""
    if value[4] == 0:
        for at in range(16, len(value), 3):
            yield from (int.from_bytes(value[at:at + 3], "little") >> shift & 63 for shift in (0, 6, 12, 18))
        return
    codes = iter(value[16:])
    for code in codes:
        if code & 0x80:
            yield from [(code >> 2 & 31) + 1] * ((code & 3) + 1)
        else:
            yield from [0] * (((code & 63) << 8 | next(codes) if code & 0x40 else code) + 1)


def merge_hyperloglogs(own: bytes, sources: list[Any]) -> bytearray:
    highest = [max(column) for column in zip([0] * 16384, *(registers(one) for one in (own, *sources) if one))]
    result = bytearray(own[:16] or b"HYLL" + bytes(12))
    result[4] = 0  # It is dense,
    result[15] |= 0x80  # and its cached cardinality is stale.
    for at in range(0, 16384, 4):
        result += sum(highest[at + index] << 6 * index for index in range(4)).to_bytes(3, "little")
    return result


# For each operation that replaces a key by a result of other keys: the type, and a function that computes it.
FORMULAS: dict[str, tuple[str, Callable[[str, Args, list[Any]], Any]]] = {
    **dict.fromkeys(["sunionstore", "sinterstore", "sdiffstore"], ("set", combine_sets)),
    **dict.fromkeys(["zunionstore", "zinterstore", "zdiffstore", "zrangestore"], ("zset", combine_sorted_sets)),
    "bitstore": ("string", combine_bits), "sortstore": ("list", sort_elements),
}


def apply_to_databases(data: Data, op: dict[str, Any]) -> None:
    for slot in slots_of(op) & data.keys():
        if op["op"] == "swapdb":
            first, second = map(int, op["args"])
            swapped = {first: second, second: first}
            data[slot] = {(swapped.get(db, db), name): entry for (db, name), entry in data[slot].items()}
        elif op["op"] == "flushall":
            del data[slot]
        elif op["op"] in ("flushdb", "changed"):
            data[slot] = {key: entry for key, entry in data[slot].items() if key[0] != op["db"]}
        else:
            raise ValueError("unknown operation %r" % op["op"])


def apply(data: Data, op: dict[str, Any]) -> None:
    def find(key: dict[str, Any]) -> Entry:
        return data.get(key["slot"], {}).get((key["db"], decode(key["key"])), {})

    def put(key: dict[str, Any], entry: Entry) -> None:
        keys, place = data.setdefault(key["slot"], {}), (key["db"], decode(key["key"]))
        if entry and (entry["value"] or entry["type"] == "string"):  # An empty collection does not exist.
            keys[place] = entry
        else:
            keys.pop(place, None)

    if "key" not in op:
        return apply_to_databases(data, op)
    name, args, entry = op["op"], list(map(decode, op["args"])), find(op)
    sources = [find(source).get("value", b"") for source in op.get("sources", ())]
    if name == "set":
        expires = int(args[2]) if len(args) == 3 else entry.get("expires") if len(args) == 2 else None
        entry = {"type": "string", "value": bytearray(args[0]), "expires": expires}
    elif name in ("del", "changed"):
        entry = {}
    elif name in ("pexpireat", "persist"):
        entry["expires"] = int(args[0]) if args else None
    elif name in ("rename", "move", "copy"):
        put(op, copy.deepcopy(entry) if name == "copy" else {})
        return put(op["to"], entry)
    elif name == "pfmerge":
        merged = merge_hyperloglogs(entry.get("value", b""), sources)
        entry = {"type": "string", "value": merged, "expires": entry.get("expires")}
    elif name in FORMULAS:
        kind, compute = FORMULAS[name]
        entry = {"type": kind, "value": compute(name, args, sources), "expires": None}
    elif name in EDITS:
        kind, create, edit = EDITS[name]
        entry = entry or {"type": kind, "value": create(), "expires": None}
        edit(entry["value"], name, args)
    else:
        raise ValueError("unknown operation %r" % name)
    return put(op, entry)
