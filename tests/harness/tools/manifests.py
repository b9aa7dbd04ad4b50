"""manifests.py json|schemas, with YAML on standard input.

json: prints the documents as one list. schemas: validates them against the oldest Kubernetes version that the chart supports and
that has schemas available, and against the three newest versions. Unknown fields are errors.
"""
import json
import sys

import yaml

# Kinds defined by other projects, which the Kubernetes schemas do not include.
FOREIGN = ("cert-manager.io/", "gateway.networking.k8s.io/", "monitoring.coreos.com/")


def check(documents):
    from kubernetes_validate import utils

    minors = sorted({int(version.split(".")[1]) for version in utils.all_versions()})
    minors = [minor for minor in minors if minor >= 28]
    versions = [f"1.{minor}" for minor in sorted({minors[0], *minors[-3:]})]
    distinct = {json.dumps(one): one for one in documents if not one["apiVersion"].startswith(FOREIGN)}
    for version in versions:
        for document in distinct.values():
            try:
                utils.validate(document, version, strict=True)
            except utils.ValidationError as error:
                sys.exit(f"{document['kind']} {document['metadata']['name']}, Kubernetes {version}: {error.message}")
    print(f"{len(distinct)} objects fit Kubernetes {', '.join(versions)}")


# The loader in C is many times faster, but not every build of PyYAML has it.
loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
found = [document for document in yaml.load_all(sys.stdin, loader) if document]
if sys.argv[1] == "json":
    json.dump(found, sys.stdout)
else:
    check(found)
