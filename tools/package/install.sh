#!/bin/sh
# install.sh BUILD PREFIX: puts what `make` has built below PREFIX: skua into bin, the daemons into libexec/skua, where skua
# finds them; man pages and completion are made from the commands' own words. Nothing is written outside of PREFIX; system.sh does that.
# With STRIP=1, the programs and the library lose their symbols.
set -eu
build=$1 to=$2
here=$(cd "$(dirname "$0")/../.." && pwd)
daemons="skua-registry skua-cdc skua-shard skua-blocks skua-fuse skua-s3"
made=$(mktemp -d)
trap 'rm -rf "$made"' EXIT

install -d "$to/bin" "$to/libexec/skua" "$to/share/man/man1" "$to/share/man/man8" \
    "$to/share/bash-completion/completions" "$to/share/doc/skua" "$to/share/skua/monitoring" \
    "$to/sbin" "$to/lib/systemd/system/multi-user.target.wants"
install -m 755 "$build/skua" "$to/bin/"
for program in $daemons; do
    install -m 755 "$build/$program" "$to/libexec/skua/"
    "$build/$program" --man-page > "$made/$program.8"
done
"$here/tools/package/libraries.sh" "$build" "$to/lib"
install -m 644 "$(ldd "$build/skua" | awk '$1 == "libisal.so.2" {print $3}')" "$to/lib/skua/libisal.so.2"
ln -sf libskua.so.1 "$to/lib/libskua.so"
[ -z "${STRIP:-}" ] || strip --strip-unneeded --remove-section=.comment "$to/bin/skua" "$to"/libexec/skua/* "$to/lib/libskua.so.1"
install -D -m 644 "$here/client/api/skua.h" "$to/include/skua.h"
sed "s/@VERSION@/$(sed -n 's/^VERSION := //p' "$here/Makefile")/" "$here/tools/package/skua.pc" > "$made/skua.pc"
install -D -m 644 "$made/skua.pc" "$to/lib/pkgconfig/skua.pc"
for helper in mount umount; do ln -sf ../libexec/skua/skua-fuse "$to/sbin/$helper.fuse.skua"; done
install -m 644 "$here/tools/package/umount-skua.service" "$to/lib/systemd/system/"
ln -sf ../umount-skua.service "$to/lib/systemd/system/multi-user.target.wants/"
install -m 644 "$here"/tools/monitoring/* "$to/share/skua/monitoring/"
"$build/skua" internal man "$made"
"$build/skua" internal completion > "$made/completion"
install -m 644 "$made"/*.1 "$to/share/man/man1/"
install -m 644 "$made"/*.8 "$to/share/man/man8/"
install -m 644 "$made/completion" "$to/share/bash-completion/completions/skua"
# The manual keeps its folders, so that its links work.
(cd "$here" && find README.md LICENSE docs -type f) | while read -r page; do
    install -D -m 644 "$here/$page" "$to/share/doc/skua/$page"
done
