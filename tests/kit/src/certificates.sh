# shellcheck shell=sh
# Creates NAME.pem and NAME.key for an authority, its server and client, and an unrelated authority, and the server's key store.

set -e

# generate NAME OPTION...
generate() {
    name=$1
    shift
    openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 \
        -subj "/CN=$name" -keyout "$name.key" -out "$name.pem" "$@"
}

generate ca -addext basicConstraints=critical,CA:TRUE
generate stranger -addext basicConstraints=critical,CA:TRUE
generate server -CA ca.pem -CAkey ca.key -addext subjectAltName=DNS:localhost,DNS:zk_1
generate client -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE
# ZooKeeper 3.9 opens its store for each connection. With the default iterations, a few refused clients would keep it from answering.
openssl pkcs12 -export -in server.pem -inkey server.key -certfile ca.pem -noiter -nomaciter -passout pass:changeit -out server.p12
