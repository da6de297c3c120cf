"""The types of strings with few possible values, for annotations."""

from typing import Literal, TypeAlias

# The permissions of the nodes that a client creates.
Acl: TypeAlias = Literal["open", "creator", "read"]
# The bytes of a counter's node.
CounterFormat: TypeAlias = Literal["i64", "i32", "text"]
# The library that wrote a node in the queue of a lock.
Library: TypeAlias = Literal["zkcoord", "curator", "kazoo", "go-zookeeper", "zookeeper-recipe", "other"]
# The kind of an object: the name of the client's method that makes it. Or a node that is no object.
ObjectKind: TypeAlias = Literal[
    "mutex",
    "rw_lock",
    "semaphore",
    "election",
    "shards",
    "group",
    "once",
    "counter",
    "striped_counter",
    "window_counter",
    "rate_limiter",
    "miss_guard",
    "directory",
    "unreadable",
    "value",
]
# The node names of a lock.
Scheme: TypeAlias = Literal["curator", "kazoo"]
# The state of a client's connection and session.
State: TypeAlias = Literal["connected", "suspended", "expired", "closed"]
