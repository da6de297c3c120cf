# shellcheck shell=sh disable=SC2154 # sasl.rs sets port and build
# Makes a realm of MIT Kerberos in the folder sasl, and becomes its KDC. It needs no root, and reads nothing in /etc.

set -e
cd sasl
export KRB5_CONFIG="$PWD/krb5.conf" KRB5_KDC_PROFILE="$PWD/kdc.conf"

cat >krb5.conf <<END
[libdefaults]
    default_realm = ZKCOORD.TEST
    dns_lookup_kdc = false
    dns_lookup_realm = false
    dns_uri_lookup = false
    dns_canonicalize_hostname = false
    qualify_shortname = ""
    rdns = false
    udp_preference_limit = 1
[realms]
    ZKCOORD.TEST = {
        kdc = 127.0.0.1:$port
    }
END

# Clients use TCP. The UDP port of 127.0.0.1 is the kit's lock of this number.
cat >kdc.conf <<END
[kdcdefaults]
    kdc_listen = 127.0.0.2:$port
    kdc_tcp_listen = 127.0.0.1:$port
[realms]
    ZKCOORD.TEST = {
        database_name = $PWD/principals
        key_stash_file = $PWD/stash
        supported_enctypes = aes256-cts-hmac-sha1-96:normal
    }
[logging]
    default = STDERR
END
# An unpacked KDC would look for its database module in /usr.
for modules in "$build"/debian/krb5-kdc/usr/lib/*/krb5/plugins/kdb; do
    [ ! -d "$modules" ] || printf '[dbmodules]\n    db_module_dir = %s\n' "$modules" >>kdc.conf
done

kdb5_util create -s -P master
# Each ktadd makes a new key.
kadmin.local -p admin <<END
addprinc -randkey zookeeper/localhost
addprinc -randkey other/localhost
addprinc -randkey alice
addprinc -randkey bob
ktadd -k server.keytab zookeeper/localhost
ktadd -k wrong.keytab alice
ktadd -k alice.keytab alice
ktadd -k bob.keytab bob
END
exec krb5kdc -n
