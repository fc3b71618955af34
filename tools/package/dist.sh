#!/bin/sh
# dist.sh BUILD VERSION TO: makes TO/skua-VERSION-linux-ARCHITECTURE.tar.gz of the programs in BUILD, and prints its path. They
# work wherever it is unpacked.
set -eu
build=$1 version=$2 to=$3
name=skua-$version-linux-$(uname -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
STRIP=1 "$(dirname "$0")/install.sh" "$build" "$work/$name"
rm -r "$work/$name/lib/systemd" # Units name absolute paths.
tar -C "$work" --owner=0 --group=0 --sort=name -czf "$to/$name.tar.gz" "$name"
echo "$to/$name.tar.gz"
