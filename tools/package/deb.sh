#!/bin/sh
# deb.sh BUILD VERSION TO: makes TO/skua_VERSION_ARCHITECTURE.deb of the programs in BUILD, and prints its path. The package
# has the same programs as the archive of dist.sh, and depends on the C library that they need.
set -eu
build=$1 version=$2 to=$3
cd "$(dirname "$0")/../.."
parts=$PWD/tools/package
architecture=$(dpkg --print-architecture)
deb=$to/skua_${version}_$architecture.deb
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
umask 022

STRIP=1 "$parts/install.sh" "$build" "$root/usr"
gzip -9n "$root"/usr/share/man/man?/*
for helper in mount umount; do ln -s skua-fuse.8.gz "$root/usr/share/man/man8/$helper.fuse.skua.8.gz"; done

install -d "$root/etc/skua" "$root/var/lib/skua" "$root/DEBIAN"
install -m 644 "$parts"/*.service "$parts"/*.target "$root/usr/lib/systemd/system/"

doc=$root/usr/share/doc/skua
rm "$doc/LICENSE"
install -m 644 "$parts/copyright" "$doc/"
printf 'skua (%s) stable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' "$version" "$version" \
    "$(sed -n 's/^Maintainer: //p' "$parts/control")" "$(git log -1 --format=%aD 2>/dev/null || date -R)" | gzip -9n > "$doc/changelog.gz"

for script in postinst prerm postrm; do install -m 755 "$parts/$script" "$root/DEBIAN/"; done
libraries="libc6 (>= $(objdump -T "$root/usr/bin/skua" "$root"/usr/libexec/skua/* | grep -o 'GLIBC_2[.0-9]*' | sort -V | tail -n 1 | cut -d_ -f2))"
sed -e "s/@VERSION@/$version/" -e "s/@ARCHITECTURE@/$architecture/" -e "s/@LIBRARIES@/$libraries/" \
    -e "s/@KIB@/$(du -sk --exclude=DEBIAN "$root" | cut -f1)/" "$parts/control" > "$root/DEBIAN/control"
(cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum) > "$root/DEBIAN/md5sums"
dpkg-deb --root-owner-group -Zzstd -z3 --build "$root" "$deb" > /dev/null
echo "$deb"
