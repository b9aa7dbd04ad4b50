"""Compares the registry's verdicts on generated pairs of schemas with outside libraries.

Arguments: the registry's address, the format, the number of pairs, the seed, and for Avro the command of Java's judge.
"""

import http.client
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random
from typing import Any

from google.protobuf import descriptor_pb2, message_factory
from google.protobuf.descriptor import FieldDescriptor as Field
from grpc_tools import protoc
from jsonschema import Draft202012Validator
from schema_pairs import avro_pair, json_pair, json_value, protobuf_pair

CONNECTION = http.client.HTTPConnection(sys.argv[1])
FORMAT = sys.argv[2]
PAIRS = int(sys.argv[3])
RNG = Random(int(sys.argv[4]))


def register_both(writer: str, reader: str) -> tuple[bool, str]:
    """Returns whether the reader may follow the writer, and if so the stored text of the writer. Nothing is written."""
    steps = [("/subjects/s/versions", writer), ("/subjects/s", writer), ("/subjects/s/versions", reader)]
    batch = [{"method": "POST", "target": path, "body": json.dumps({"schemaType": FORMAT, "schema": text})} for path, text in steps]
    CONNECTION.request("POST", "/millrace/batch?dryRun=true", json.dumps(batch).encode(), {"Content-Type": "application/json"})
    response = CONNECTION.getresponse()
    body = json.loads(response.read())
    assert response.status in (200, 409), f"{body}\nwriter {writer}\nreader {reader}"
    return (True, json.loads(body[1]["body"])["schema"]) if response.status == 200 else (False, "")


def judge_avro() -> str:
    java = subprocess.Popen(sys.argv[5:], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
    assert java.stdin and java.stdout
    verdicts: list[bool] = []
    while len(verdicts) < PAIRS:
        writer, reader = map(json.dumps, avro_pair(RNG))
        java.stdin.write(f"{writer}\t{reader}\n")
        expected, printed = java.stdout.readline().rstrip("\n").split("\t")
        if expected != "INVALID" and writer != reader:
            verdict, stored = register_both(writer, reader)
            assert verdict == (expected == "COMPATIBLE"), f"Java says {expected}\nwriter {writer}\nreader {reader}"
            assert not verdict or stored == printed, f"Java prints {printed}\nand we {stored}"
            verdicts.append(verdict)
    java.stdin.close()
    return f"{PAIRS} pairs have Java's verdict; {sum(verdicts)} are compatible, and their writers are printed as by Java"


def message_class(text: str) -> Any:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "m.proto").write_text(text)
        assert protoc.main(["protoc", f"-I{folder}", f"-o{folder}/set", "m.proto"]) == 0, text
        files = descriptor_pb2.FileDescriptorSet.FromString(Path(folder, "set").read_bytes())
    return message_factory.GetMessages(files.file)["M"]


def scalar(field: Any) -> Any:
    if field.enum_type:
        return RNG.choice(field.enum_type.values).number
    choices: dict[int, list[Any]] = {
        Field.TYPE_STRING: ["", "é"], Field.TYPE_BYTES: [b"a", b"\xff"], Field.TYPE_BOOL: [False, True],
        Field.TYPE_INT32: [-1, 5], Field.TYPE_INT64: [-1, 2**40], Field.TYPE_UINT64: [2**63],
    }  # fmt: skip
    return RNG.choice(choices.get(field.type, [0, 1, 300]))


def fill(message: Any, depth: int) -> None:
    message.SetInParent()
    for field in message.DESCRIPTOR.fields:
        if not field.is_required and (RNG.random() < 0.3 or (field.message_type and depth == 0)):
            continue
        current = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            value = field.message_type.fields_by_name["value"]
            if value.message_type:
                fill(current["k"], depth - 1)
            else:
                current["k"] = scalar(value)
        elif field.message_type:
            fill(current.add() if field.is_repeated else current, max(depth - 1, 0))
        elif field.is_repeated:
            current.extend([scalar(field), scalar(field)])
        else:
            setattr(message, field.name, scalar(field))


def judge_protobuf() -> str:
    compatible = 0
    for _ in range(PAIRS):
        writer, reader = protobuf_pair(RNG)
        verdict, stored = register_both(writer, reader)
        if verdict:
            compatible += 1
            # The data comes from the text that the registry has printed.
            writer_class, reader_class = message_class(stored), message_class(reader)
            for _ in range(20):
                written = writer_class()
                fill(written, 2)
                read = reader_class.FromString(written.SerializeToString())
                kept = {field.number for field, _ in read.ListFields()}
                lost = [field for field, _ in written.ListFields() if field.message_type and field.number not in kept]
                is_known = any(field.number in read.DESCRIPTOR.fields_by_number and not field.is_repeated for field in lost)
                assert read.IsInitialized() and not is_known, f"{written}\nwriter {writer}\nreader {reader}"
    return f"{compatible} of {PAIRS} pairs are compatible, and Python's protobuf reads 20 messages of each"


def judge_json() -> str:
    values = [json_value(RNG, index % 4) for index in range(5000)]
    compatible = accepted = 0
    for _ in range(PAIRS):
        writer, reader = json_pair(RNG)
        if writer != reader and register_both(json.dumps(writer), json.dumps(reader))[0]:
            compatible += 1
            writes, reads = Draft202012Validator(writer), Draft202012Validator(reader)
            for value in filter(writes.is_valid, RNG.sample(values, 200)):
                assert reads.is_valid(value), f"{json.dumps(value)}\nwriter {json.dumps(writer)}\nreader {json.dumps(reader)}"
                accepted += 1
    return f"{compatible} of {PAIRS} pairs are compatible, and Python's jsonschema accepts {accepted} values of their writers"


print({"AVRO": judge_avro, "PROTOBUF": judge_protobuf, "JSON": judge_json}[FORMAT]())
