"""Sells a limited stock, such that an order which its caller retries counts once. See docs/everyday.md."""

import json
import os

import zkcoord


def order(sale: zkcoord.Value, stock: int, key: str) -> bool:
    """Returns whether the order with this key has got an item, now or in an earlier call."""
    while True:
        stored = sale.get(timeout=5)
        version, keys = (stored.version, json.loads(stored.data)) if stored else (None, [])
        if key in keys or len(keys) >= stock:
            return key in keys
        if sale.compare_and_set(version, json.dumps([*keys, key]).encode(), timeout=5):
            return True


if __name__ == "__main__":
    with zkcoord.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181")) as client:
        for key in ("ada-1", "ada-1", "grace-1", "alan-1"):
            print(key, "has an item" if order(client.value("/sales/lamp"), 2, key) else "is too late")
