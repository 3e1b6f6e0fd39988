"""Creates, lists, watches and deletes a ConfigMap and a custom resource over gRPC."""

import json
from collections.abc import Callable, Iterator
from typing import TypeVar

import grpc
from google.protobuf.any_pb2 import Any
from k8s.io.api.core.v1.generated_pb2 import ConfigMap
from k8s.io.apimachinery.pkg.apis.meta.v1.generated_pb2 import ObjectMeta, Status
from muster.api.v1 import object_pb2 as api
from muster.api.v1.object_pb2_grpc import ObjectServiceStub
from muster.custom.v1.custom_pb2 import CustomResource

from connect import connect

NAMESPACE = "default"
SELECTOR = "example=python"
TIMEOUT = 30  # seconds

T = TypeVar("T", ConfigMap, CustomResource)


def demonstrate(objects: ObjectServiceStub, type_name: str, new: T, text_of: Callable[[T], str]) -> None:
    def describe(packed: Any) -> str:
        decoded = type(new).FromString(packed.value)
        return f"{decoded.metadata.name}: {text_of(decoded)}"

    packed = Any(type_url="type.googleapis.com/" + type_name, value=new.SerializeToString())
    created: api.CreateResponse = objects.Create(api.CreateRequest(object=packed), timeout=TIMEOUT)
    print("created", describe(created.object))

    selection = api.ListRequest(type=type_name, namespace=NAMESPACE, label_selector=SELECTOR)
    page: api.ListResponse = objects.List(selection, timeout=TIMEOUT)
    for item in page.objects:
        print("listed", describe(item))

    # A watch that starts at the list's resourceVersion misses no change.
    changes = api.WatchRequest(
        type=type_name, namespace=NAMESPACE, label_selector=SELECTOR, resource_version=page.resource_version
    )
    responses: Iterator[api.WatchResponse] = objects.Watch(changes)
    key = api.ObjectKey(type=type_name, namespace=NAMESPACE, name=new.metadata.name)
    objects.Delete(api.DeleteRequest(key=key), timeout=TIMEOUT)
    for response in responses:
        for event in response.events:
            if event.type == api.EVENT_TYPE_DELETED:
                print("watched the deletion of", describe(event.object))
                return


def explain(error: grpc.RpcError) -> str:
    """Returns the reason and message of the Kubernetes Status in an error, or else those of gRPC."""
    trailer = dict(error.trailing_metadata()).get("grpc-status-details-bin", b"")
    status = Status()
    for detail in api.Failure.FromString(trailer).details:
        if detail.Unpack(status):
            return f"{status.reason}: {status.message}"
    return f"{error.code().name}: {error.details()}"


def main() -> None:
    objects = ObjectServiceStub(connect())
    metadata = ObjectMeta(namespace=NAMESPACE, name="python", labels={"example": "python"})

    config_map = ConfigMap(metadata=metadata, data={"text": "a ConfigMap"})
    demonstrate(objects, "k8s.io.api.core.v1.ConfigMap", config_map, lambda found: str(found.data["text"]))

    greeting = CustomResource(metadata=metadata, fields=json.dumps({"spec": {"text": "a Greeting"}}))
    demonstrate(objects, "custom.example.com.v1.Greeting", greeting, greeting_text)


def greeting_text(greeting: CustomResource) -> str:
    return str(json.loads(greeting.fields)["spec"]["text"])


if __name__ == "__main__":
    try:
        main()
    except grpc.RpcError as error:
        raise SystemExit(explain(error))
