"""The driver for OpenStack's tooz, which finds it by the entry point ``zkcoord`` of the group ``tooz.backends``.

It uses only the public API of zkcoord. Its nodes are those of tooz's own driver, so both work side by side:

- ``/tooz/GROUP``: a persistent node for each group;
- ``/tooz/GROUP/MEMBER``: an ephemeral node with the member's capabilities;
- ``/tooz/GROUP/leader`` and ``/tooz/locks/NAME``: locks in kazoo's scheme.
"""
