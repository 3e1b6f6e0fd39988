"""Opens a gRPC channel with a kubeconfig file that Muster has written."""

import os
from base64 import b64decode
from pathlib import Path
from typing import Any

import grpc
import yaml


def find(parent: Any, kind: str, name: str) -> Any:
    for entry in parent.get(kind + "s", []):
        if entry["name"] == name:
            return entry[kind]
    raise SystemExit(f"the kubeconfig has no {kind} {name}; use a file that Muster has written")


def connect() -> grpc.Channel:
    path = Path(os.environ.get("KUBECONFIG") or Path.home() / ".kube/config")
    config = yaml.safe_load(path.read_text())
    context = find(config, "context", config["current-context"])
    cluster = find(config, "cluster", context["cluster"])
    user = find(config, "user", context["user"])
    servers = find(cluster, "extension", "github.com/musterhq/muster")["grpc"]

    ca = b64decode(cluster["certificate-authority-data"])
    if "token" in user:
        token = grpc.access_token_call_credentials(user["token"])
        credentials = grpc.composite_channel_credentials(grpc.ssl_channel_credentials(ca), token)
    else:
        key = b64decode(user["client-key-data"])
        credentials = grpc.ssl_channel_credentials(ca, key, b64decode(user["client-certificate-data"]))
    options = [
        ("grpc.ssl_target_name_override", "kubernetes"),  # Every server's certificate has this name.
        ("grpc.max_receive_message_length", 64 << 20),
    ]
    return grpc.secure_channel(servers[0], credentials, options)
