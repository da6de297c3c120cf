#!/bin/sh
# Writes certificates and keys into the current folder, as tools save them and as people damage them. For tls_files.rs.
set -eu
new="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
password=pass:s3cret-word

# The server's certificate is self-signed, and has CA:TRUE. `ca` is the authority of the clients.
for name in server ca other; do
    openssl req -x509 $new -subj /CN=$name -addext subjectAltName=DNS:localhost -keyout $name.key -out $name.pem
done
openssl pkcs12 -export -in server.pem -inkey server.key -noiter -nomaciter -passout pass:changeit -out server.p12
signed="-CA ca.pem -CAkey ca.key"
openssl req -x509 $new $signed -subj /CN=client -addext basicConstraints=CA:FALSE -keyout client.key -out client.pem
openssl req -x509 -newkey rsa:2048 -nodes $signed -subj /CN=rsa -addext basicConstraints=CA:FALSE -keyout rsa.key -out rsa.pem
openssl req -new -key client.key -subj /CN=old -out request.pem
# OpenSSL from 3.2 on needs an option for version 1.
openssl req -x509v1 -in request.pem $signed -out v1.pem || openssl x509 -req -in request.pem $signed -out v1.pem
openssl x509 -in v1.pem -text | grep -q 'Version: 1 '

for name in server.pem client.pem client.key; do
    {
        printf '\357\273\277'
        cat $name
    } >bom-$name
    sed 's/$/\r/' $name >crlf-$name
    sed 's/^/    /' $name >indented-$name
    tr '\n' ' ' <$name >blanks-$name
    sed 's/$/\\n/' $name | tr -d '\n' >escaped-$name
    {
        printf '\377\376'
        iconv -t UTF-16LE $name
    } >utf16-$name
    base64 $name >base64-$name
    head -n 3 $name >cut-$name
    sed '2s/./!/' $name >damaged-$name
    sed '1s/^/# /' $name >commented-$name
done
cat bom-server.pem other.pem >bundle-first.pem
cat other.pem bom-server.pem >bundle-last.pem
cat server.pem utf16-client.pem >bundle-utf16.pem
{
    printf %s "$(cat other.pem)"
    cat server.pem
} >bundle-joined.pem
cat other.pem commented-server.pem >bundle-commented.pem
printf '# %s\n' "$(cat other.pem server.pem | tr '\n' ' ')" >commented-line.pem
cat ca.pem client.pem >reversed.pem
openssl x509 -in server.pem -text -out text.pem
openssl x509 -in server.pem -addtrust serverAuth -setalias zk -out trusted.pem
openssl x509 -in server.pem -addreject serverAuth -out rejected.pem
openssl x509 -in server.pem -addtrust emailProtection -out for-mail.pem
openssl x509 -in server.pem -outform der -out server.der
openssl x509 -in client.pem -outform der -out client.der
openssl crl2pkcs7 -nocrl -certfile server.pem -out bundle.p7b
openssl pkcs12 -in server.p12 -passin pass:changeit -nodes -out converted.pem
keytool -importcert -noprompt -file server.pem -keystore trust.jks -storetype JKS -storepass changeit

openssl ec -in client.key -out sec1.key
openssl ec -in client.key -outform der -out sec1.der
openssl ec -in client.key -pubout -out public.key
openssl rsa -in rsa.key -traditional -out pkcs1.key
openssl genrsa -out short.key 1024
encrypt() { openssl pkcs8 -topk8 -in client.key -passout $password "$@"; }
openssl pkcs8 -topk8 -in client.key -nocrypt -outform der -out pkcs8.der
encrypt -v2 aes256 -out aes.key
encrypt -v2 aes256 -outform der -out aes.der
encrypt -v2 des3 -v2prf hmacWithSHA1 -out des3.key
encrypt -v1 PBE-SHA1-3DES -out outdated.key
for cipher in aes128 aes192 aes256 des3 camellia128; do
    openssl ec -in client.key -$cipher -passout $password -out traditional-$cipher.key
done
tr '\n' ' ' <traditional-aes256.key >blanks-traditional.key
cat client.pem traditional-aes256.key >both.pem
