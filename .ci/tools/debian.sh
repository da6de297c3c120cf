# Unpacks Debian's packages into .build/debian, for .ci/setup.sh. Installing them would need root, start services and upgrade libraries.
# shellcheck shell=bash

debian=$PWD/.build/debian

# private_apt ARGUMENT...: runs apt-get with the system's sources, but with package lists and a cache of our own.
private_apt() {
    local options=(-qq -c "$debian/apt/apt.conf")
    mkdir -p "$debian"/apt/{lists,archives}/partial
    cat >"$debian/apt/apt.conf" <<END
Dir::State::Lists "$debian/apt/lists";
Dir::Cache "$debian/apt";
Dir::Cache::pkgcache "pkgcache.bin";
Debug::NoLocking "true";
Acquire::Languages "none";
APT::Sandbox::User "$(id -un)";
#clear APT::Update;
END
    if [ -z "$(find "$debian/apt" -name updated -mmin -60)" ]; then
        apt-get "${options[@]}" update
        touch "$debian/apt/updated"
    fi
    (cd "$debian/apt/archives" && apt-get "${options[@]}" "$@") </dev/null
}

# unpack NAME APT_ARGUMENT...: extracts what apt-get downloads into .build/debian/NAME.
unpack() {
    local folder=$debian/$1 file
    [ "$(cat "$folder/stamp" 2>/dev/null)" != "$*" ] || return 0
    have apt-get || {
        say "missing: $1. There is no apt-get here to fetch that. Use the container of .devcontainer, or install what \"Setup\" in CONTRIBUTING.md lists"
        return 1
    }
    say "unpacking Debian's $1 into ${folder#"$PWD"/}"
    rm -rf "$folder" "$debian"/apt/archives/*.deb
    private_apt "${@:2}" >&2
    for file in "$debian"/apt/archives/*.deb; do
        dpkg-deb --extract "$file" "$folder"
        rm "$file"
    done
    echo "$*" >"$folder/stamp"
}

# provide "PROGRAM..." PACKAGE...: unless the programs are installed, unpacks the packages with the dependencies that the system lacks,
# and writes launchers to .build/bin.
provide() {
    local programs program folder=$debian/$2 libraries
    read -ra programs <<<"$1"
    ! PATH=$PWD/.build/bin:$PATH:/usr/sbin type "${programs[@]}" &>/dev/null || return 0
    unpack "$2" install --download-only --reinstall --no-install-recommends "${@:2}"
    libraries=lib/$(gcc -print-multiarch)
    mkdir -p .build/bin
    for program in "${programs[@]}"; do
        cat >".build/bin/$program" <<END
#!/bin/sh
root=\${0%/*}/../debian/$2
LD_LIBRARY_PATH=\$root/usr/$libraries:\$root/$libraries\${LD_LIBRARY_PATH:+:\$LD_LIBRARY_PATH} \\
    exec "\$root/$(cd "$folder" && find usr/*bin -name "$program" -o -name "$program.mit")" "\$@"
END
        chmod +x ".build/bin/$program"
    done
}

# Leaves ZooKeeper in .build/zookeeper, laid out like a release, and all jars, including Curator's, in .build/jars.
unpack_jars() {
    unpack jars download lib{zookeeper,commons-io,dropwizard-metrics,guava,jctools,netty,slf4j,snappy}-java \
        libcurator-{client,framework,recipes}-java libjackson2-{annotations,core,databind}-java
    [ "$debian/jars/stamp" -nt .build/zookeeper/lib ] || return 0
    ln -sfn debian/jars/usr/share/java .build/jars
    mkdir -p .build/zookeeper/lib
    ln -sf ../../jars/{zookeeper,zookeeper-jute,commons-io,jctools-core,metrics-core,slf4j-api,slf4j-simple,snappy-java}.jar \
        ../../jars/netty-{buffer,codec,common,handler,resolver,transport{,-native-epoll,-native-unix-common}}.jar .build/zookeeper/lib
}
