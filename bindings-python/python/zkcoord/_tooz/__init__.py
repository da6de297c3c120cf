"""The driver for OpenStack's tooz, which finds it by the entry point ``zkcoord`` of the group ``tooz.backends``.

It supports locks, groups and leaders. ``lock.token`` is a lock's fencing token.

It uses only the public API of zkcoord. Its nodes are those of tooz's own driver, so both work side by side:

- ``/tooz/GROUP``: a persistent node for each group;
- ``/tooz/GROUP/MEMBER``: an ephemeral node with the member's capabilities;
- ``/tooz/GROUP/leader`` and ``/tooz/locks/NAME``: locks in kazoo's scheme.

It reads these parts of a ``zookeeper://`` URL: ``USER:PASSWORD@``, ``hosts``, ``namespace``, ``timeout``,
``use_ssl``, ``ca``, ``certfile``, ``keyfile``, ``keyfile_password`` and ``verify_certs``. Besides what
docs/migration.md says, it differs from that driver as follows:

- ``is_still_owner()`` makes no request, and is false before another client can have the lock.
- During an outage, calls wait for a reconnect within the URL's ``timeout``.
- Lock directories are persistent, because ``zookeeper://`` creates them only once.
- A member joins again after its session has expired. If another driver removes it, it also joins again, and
  leaves only when it next lists the group.
- ``verify_certs=false`` turns off only the verification of host names.
- ``get_member_info`` has no ``updated_at``.

It passes tooz's coordination tests (``make tooz``), except those that break a lock by force or need features
of other drivers.
"""
