"""Prints the result of each step of a Python client, as the test compares it."""
import json


def report(name, result=None, error=None):
    print(f"== {name}")
    if error is None:
        print(json.dumps(result, sort_keys=True, default=repr))
    elif name.startswith("fails:"):
        print("raised")
    else:
        print(f"raised {error} {getattr(error, 'message', '')}")
