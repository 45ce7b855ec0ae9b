#!/usr/bin/env python3
"""Records a release's results, options and JSON keys in its directory. See README.md."""

import json
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import deque
from pathlib import Path
from typing import Any

# What a user relies on in each type of JSON output. Fingerprints and wording may change.
RESULT_KEYS = {
    "run": "seed verdict",
    "test": "verdict",
    "sweep": "verdict runs",
    "fault-tolerance-gate": "gate/verdict gate/known/*/subject gate/new/*/subject",
    "confirm": "real_verdict kafka_version",
    "lesson": "lesson scenes/*/answer surprises",
    "puzzle": "puzzle surprises",
}
# `--combine` runs nothing, so all of this comes from the database.
STORED_KEYS = (
    "simulated_seconds impact runs_not_evaluating_invariant runs_partly_evaluating_invariant "
    "runs_using_exemption failures/*/message failures/*/reproduce failures/*/shrink "
    "failed_runs failures/*/seeds failures/*/known_issue known_issues/*/seeds known_issues/*/issue"
)


def leaves(value: Any, pointer: str = "") -> dict[str, Any]:
    """The scalars and empty lists in a JSON value, by JSON pointer."""
    if isinstance(value, dict):
        children = list(value.items())
    elif isinstance(value, list) and value:
        children = [(str(index), item) for index, item in enumerate(value)]
    else:
        return {pointer: value}
    found: dict[str, Any] = {}
    for name, child in children:
        found |= leaves(child, f"{pointer}/{name}")
    return found


def result(binary: str, directory: Path, command: str) -> dict[str, Any]:
    """Runs a command in a copy of the directory."""
    with tempfile.TemporaryDirectory() as scratch:
        shutil.copytree(directory, scratch, dirs_exist_ok=True)
        finished = subprocess.run(
            ["rehearsal", *shlex.split(command)],
            executable=binary,
            cwd=scratch,
            capture_output=True,
            text=True,
            check=False,
        )
    objects = []
    for line in finished.stdout.splitlines() if "--json" in command else []:
        output = json.loads(line)
        if output["type"] == "sweep":
            output["failures"].sort(key=lambda failure: failure["seeds"][:1])
        keys = RESULT_KEYS.get(output["type"], "").split()
        if "--combine" in command:
            keys += STORED_KEYS.split()
        pattern = "/(" + "|".join(["type", *keys]).replace("*", r"\d+") + ")(/.*)?"
        if keys:
            objects.append({k: v for k, v in leaves(output).items() if re.fullmatch(pattern, k)})
    return {"exit_code": finished.returncode, "objects": objects}


def options(binary: str, command: list[str]) -> dict[str, str]:
    """The long options of a command and of its subcommands."""
    text = subprocess.check_output([binary, *command, "--help"], text=True)
    found = {" ".join(command): " ".join(re.findall(r"^(?:  -\w,|     ) (--[\w-]+)", text, re.M))}
    if not command:
        text = text.split("\nOptions:")[0]
        names = re.findall(r"^  ([a-z-]+)  ", text, re.M)
        names += "".join(re.findall(r"^Other commands: (.*)", text, re.M)).split(", ")
    else:
        listed = "".join(re.findall(r"^Commands:\n((?:  .*\n)+)", text, re.M))
        names = re.findall(r"^  ([a-z-]+)", listed, re.M)
    for name in names:
        if name not in ("", "help"):
            found |= options(binary, [*command, name])
    return found


def json_keys(schema: dict[str, Any]) -> dict[str, str]:
    """The keys of each object. A shared definition is listed only under its shortest path."""
    found: dict[str, list[str]] = {}
    seen = set()
    queue = deque((entry["$ref"].split("/")[-1], entry) for entry in schema["anyOf"])
    while queue:
        path, node = queue.popleft()
        if "$ref" in node and node["$ref"] not in seen:
            seen.add(node["$ref"])
            queue.appendleft((path, schema["$defs"][node["$ref"].split("/")[-1]]))
        inner = [node.get("items"), node.get("additionalProperties")]
        inner += node.get("anyOf", []) + node.get("oneOf", []) + node.get("allOf", [])
        queue.extend((path, child) for child in inner if isinstance(child, dict))
        for key, child in node.get("properties", {}).items():
            found.setdefault(path, []).append(key)
            queue.append((f"{path}.{key}", child))
    return {path: " ".join(dict.fromkeys(keys)) for path, keys in sorted(found.items())}


def main(binary: str, directory: Path) -> None:
    commands = directory / "commands.jsonl"
    cases = [json.loads(line) for line in commands.read_text().splitlines()]
    cases = [case | result(binary, directory, case["command"]) for case in cases]
    commands.write_text("".join(json.dumps(case) + "\n" for case in cases))

    schema = json.loads(subprocess.check_output([binary, "schema", "--output"]))
    interface = {
        "options": options(binary, []),
        "schema_version": schema["$defs"]["run"]["properties"]["schema_version"]["enum"][0],
        "json_keys": json_keys(schema),
    }
    (directory / "interface.json").write_text(json.dumps(interface, indent=1) + "\n")


if __name__ == "__main__":
    main(str(Path(sys.argv[1]).resolve()), Path(sys.argv[2]))
