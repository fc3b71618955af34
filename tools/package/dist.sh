#!/bin/sh
# dist.sh BUILD VERSION TO: makes TO/skua-VERSION-linux-ARCHITECTURE.tar.gz of the programs in BUILD, and prints its path. They
# work wherever it is unpacked.
set -eu
build=$1 version=$2 to=$3
name=skua-$version-linux-$(uname -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
parts=$(dirname "$0")
STRIP=1 "$parts/install.sh" "$build" "$work/$name"
# These units name absolute paths, which skua-services replaces.
install -D -m 644 -t "$work/$name/share/skua/systemd" "$parts"/skua*.service "$parts/skua.target"
install -m 755 "$parts/skua-services" "$work/$name/sbin/"
install -m 755 "$parts/system.sh" "$work/$name/libexec/skua/"
tar -C "$work" --owner=0 --group=0 --sort=name -czf "$to/$name.tar.gz" "$name"
echo "$to/$name.tar.gz"
