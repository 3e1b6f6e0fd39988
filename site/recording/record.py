"""Runs the README's demonstration on a temporary cluster. Use make recording, which isolates the cluster."""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from terminal import Step, render

HERE = Path(__file__).resolve().parent
IMAGES = HERE.parents[1] / "build/images"


def run(command: str, expect: str) -> Step:
    """Repeats a command until its output has the text that the recording is meant to show."""
    deadline = time.monotonic() + 60
    while True:
        result = subprocess.run(
            command, shell=True, cwd=HERE, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60
        )
        if expect in result.stdout:
            print(f"$ {command}\n{result.stdout}", flush=True)
            return Step(command, result.stdout)
        if time.monotonic() > deadline:
            sys.exit(f"recording: {command} did not print {expect!r}:\n{result.stdout}")
        time.sleep(1)


def muster(*arguments: str | Path) -> bytes:
    return subprocess.check_output(["muster", *arguments])


def record(directory: str) -> list[Step]:
    os.environ["KUBECONFIG"] = f"{directory}/kubeconfig"
    os.environ["no_proxy"] = "*"
    muster("dev", "up", "--servers", "1", "--nodes", "1", "--data-dir", directory)
    muster("image", "load", IMAGES / "whoami.tar", IMAGES / "busybox.tar")
    status = json.loads(muster("dev", "status", "--data-dir", directory, "-o", "json"))
    address = next(machine["address"] for machine in status["members"] if machine["name"] == "node1")
    steps = [
        run("muster compose up web", ":8080"),
        run(f"curl -s http://{address}:8080", "I'm web"),
        run("muster compose up --detach worker", "worker"),
        run("muster status", "QUEUE_URL"),
    ]
    for step in steps:
        if directory in step.output or str(HERE) in step.output:
            sys.exit(f"recording: {step.command} printed a local path")
    return steps


if __name__ == "__main__":
    # scripts/isolate stops the cluster and removes its directory.
    Path(sys.argv[1]).write_text(render(record(tempfile.mkdtemp())), encoding="utf-8")
